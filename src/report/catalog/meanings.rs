//! The meaning of each code. [`super::meaning`] explains the columns. An entry whose code has no row does not compile.

use super::declare::meanings;

meanings! {
    conditions {
        //                              Affects          Detection   Family         Gap         Alarm
        // balancing.rs
        SAMPLER_TOO_HEAVY:              Named,           Periodic,   Own,           Unexpected, Ordinary;

        // collection.rs
        DATA_PATH_BLOCKED:              Carried,         Periodic,   Own,           Unexpected, Ordinary;
        PRODUCERS_NOT_COLLECTED:        Producers,       State,      Collection,    Unexpected, Absence;
        ADVERTISING_INCOMPATIBLE:       Named,           Periodic,   Own,           Unexpected, Mistake;
        COLLECTION_UNKNOWN:             Producers,       State,      Collection,    Unexpected, Pending;
        WAITING_FOR_SAMPLES:            Named,           Periodic,   Collection,    Unexpected, Pending;
        HANDOVER_IN_PROGRESS:           Named,           Periodic,   Own,           Unexpected, Ordinary;

        // configuration.rs
        CONFIG_MISSING:                 Named,           Periodic,   Configuration, Unexpected, Ordinary;
        CONFIG_INVALID:                 NewConfig,       Source,     Configuration, Unexpected, Ordinary;
        CONFIG_UNREADABLE:              Named,           Source,     Configuration, Unexpected, Ordinary;
        CONFIG_HELD_BACK:               NewConfig,       Source,     Configuration, Unexpected, Mistake;
        ADDRESS_CHANGE_PENDING:         Named,           Periodic,   Own,           Unexpected, Ordinary;

        // daemon_settings.rs
        COMMAND_REJECTED:               CarriedAtTimes,  State,      Own,           Unexpected, Mistake;
        COMMAND_INEFFECTIVE:            Named,           Periodic,   Own,           Unexpected, Mistake;
        DAEMON_BUSY:                    Named,           Periodic,   Own,           Unexpected, Ordinary;
        CONFIG_WITHHELD:                CarriedAtTimes,  Periodic,   Own,           Unexpected, Mistake;
        PLUGIN_CONFIG_SLOW:             Named,           Periodic,   Own,           Unexpected, Ordinary;
        PLUGIN_NEEDS_RESTART:           Named,           Periodic,   Own,           Unexpected, Ordinary;
        VARIABLE_NEEDS_RESTART:         Named,           Periodic,   Own,           Unexpected, Ordinary;
        REMOVAL_NEEDS_RESTART:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        PLUGIN_OPTIONS_UNKNOWN:         Named,           Periodic,   Own,           Unexpected, Ordinary;
        CONFLICTING_WRITER:             Carried,         Counters,   Own,           Unexpected, Ordinary;
        DUPLICATE_UPDATERS:             Named,           Periodic,   Own,           Unexpected, Ordinary;
        DUPLICATE_PRODUCERS:            Named,           Periodic,   Own,           Unexpected, Ordinary;
        DUPLICATE_STORAGE_POLICIES:     Named,           Periodic,   Own,           Unexpected, Ordinary;
        DUPLICATE_PLUGINS:              Named,           Periodic,   Own,           Unexpected, Ordinary;
        CLUSTERS_MIXED:                 Named,           Periodic,   Own,           Unexpected, Ordinary;
        SET_NAMES_WILL_CHANGE:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        PLUGIN_CHANGE_DEFERRED:         Named,           Periodic,   Own,           Unexpected, Ordinary;
        RELOAD_NEEDS_CHECKPOINT:        Named,           Periodic,   Own,           Unexpected, Ordinary;
        SET_DELETION_DEFERRED:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        OPTION_NEEDS_RESTART:           Named,           Periodic,   Own,           Unexpected, Ordinary;

        // daemons.rs
        AGGREGATOR_DOWN:                Producers,       Connection, Own,           Unexpected, Ordinary;
        AGGREGATOR_RETURNING:           Named,           Periodic,   Own,           Unexpected, Ordinary;
        AGGREGATOR_CANNOT_STORE:        Named,           Periodic,   Own,           Unexpected, Ordinary;
        AGGREGATOR_DRAINED:             Named,           Periodic,   Own,           Unexpected, Ordinary;
        SAMPLER_DOWN:                   Sampler,         Connection, Own,           Expected,   Absence;
        SAMPLER_KEEPS_RESTARTING:       Sampler,         Periodic,   Own,           Unexpected, Sickness;
        AGGREGATOR_KEEPS_RESTARTING:    Producers,       Periodic,   Own,           Unexpected, Ordinary;
        LOCAL_FAILURE:                  Named,           Attempt,    Own,           Unexpected, Ordinary;
        SAMPLER_DRAINED:                Sampler,         Periodic,   Own,           Expected,   Ordinary;
        DAEMON_PAUSED:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        NO_SPARE_AGGREGATOR:            Named,           State,      Own,           Unexpected, Ordinary;
        HANDOVER_WAITING:               Named,           Periodic,   Own,           Unexpected, Ordinary;
        STORED_TWICE:                   Named,           State,      Own,           Unexpected, Ordinary;
        CLUSTER_PAUSED:                 Named,           Periodic,   Own,           Unexpected, Unnotified;
        CLOCK_INEXACT:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        CLOCK_SKEW:                     Named,           Periodic,   Own,           Unexpected, Ordinary;

        // etcd.rs
        ETCD_UNREACHABLE:               Named,           Source,     Configuration, Unexpected, Ordinary;
        ETCD_FULL:                      Named,           Periodic,   Own,           Unexpected, Ordinary;
        ETCD_CERTIFICATE_EXPIRING:      Named,           Periodic,   Own,           Unexpected, Ordinary;
        ETCD_CORRUPT:                   Named,           Periodic,   Own,           Unexpected, Ordinary;

        // host.rs
        DISK_FULL:                      Disk,            DiskPoll,   Own,           Unexpected, Ordinary;
        DISK_NEARLY_FULL:               Named,           DiskPoll,   Own,           Unexpected, Ordinary;
        DISK_READ_ONLY:                 Disk,            DiskPoll,   Own,           Unexpected, Ordinary;
        STORE_PATH_MISSING:             Store,           DiskPoll,   Own,           Unexpected, Mistake;
        DISK_UNRESPONSIVE:              Carried,         DiskPoll,   Own,           Unexpected, Ordinary;
        CONFIG_COPY_FAILED:             Named,           Periodic,   Own,           Unexpected, Ordinary;
        CHECKPOINT_WRITE_FAILED:        Named,           Periodic,   Own,           Unexpected, Ordinary;
        STATE_FILE_UNREADABLE:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        FILE_USED_BY_OTHER_USER:        Named,           Periodic,   Own,           Unexpected, Ordinary;
        CONNECTION_LIMIT_REACHED:       Named,           Periodic,   Own,           Unexpected, Ordinary;
        MAESTRO_OVERLOADED:             Named,           Periodic,   Own,           Unexpected, Ordinary;
        LISTEN_FAILED:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        LISTEN_LOOPBACK_ONLY:           Named,           Periodic,   Own,           Unexpected, Ordinary;
        AGGREGATOR_NOT_SUPERVISED:      Named,           Periodic,   Own,           Unexpected, Ordinary;
        AGGREGATORS_NOT_STARTED:        Named,           Periodic,   Own,           Unexpected, Ordinary;

        // instances.rs
        INSTANCE_DOWN:                  Named,           State,      Own,           Unexpected, Ordinary;
        INSTANCE_SUSPENDED:             Named,           State,      Own,           Unexpected, Ordinary;
        INSTANCE_UNREACHABLE:           Named,           State,      Own,           Unexpected, Ordinary;
        NO_LEADER:                      Named,           State,      Own,           Unexpected, Ordinary;
        INSTANCE_MISMATCH:              Named,           Periodic,   Own,           Unexpected, Ordinary;
        INSTANCE_NOT_REGISTERED:        Named,           Periodic,   Own,           Unexpected, Ordinary;

        // ldms_versions.rs
        RESPONSE_UNREADABLE:            Named,           Attempt,    Own,           Unexpected, Ordinary;
        LDMS_UNTESTED:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        LDMS_OUTDATED:                  Named,           Periodic,   Own,           Unexpected, Ordinary;

        // metric_sets.rs
        SAMPLES_MISSED:                 CarriedByObject, Periodic,   Own,           Unexpected, Ordinary;
        SELECTED_BY_SET_GROUP:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        NOT_VERIFIED:                   Named,           Periodic,   Own,           Unexpected, Ordinary;
        TOO_MANY_SETS:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        SET_NAME_CONFLICT:              Named,           Periodic,   Own,           Unexpected, Mistake;
        SETS_NOT_PERMITTED:             Named,           Periodic,   Own,           Unexpected, Mistake;
        SETS_NOT_PULLED:                Unrouted,        Periodic,   Own,           Unexpected, Mistake;
        SETS_NOT_DELIVERED:             Named,           Periodic,   Own,           Unexpected, Mistake;
        SET_MEMORY_FULL:                Named,           Periodic,   Own,           Unexpected, Mistake;
        SET_MEMORY_LOW:                 Named,           Periodic,   Own,           Unexpected, Ordinary;
        SETS_NOT_READY:                 Named,           Periodic,   Own,           Unexpected, Ordinary;
        SETS_STALE:                     Named,           Periodic,   Own,           Unexpected, Ordinary;
        UPDATER_MATCHES_NOTHING:        Named,           Periodic,   Own,           Unexpected, Mistake;

        // notifier.rs
        NOTIFICATION_FAILED:            Named,           Periodic,   Own,           Unexpected, Unnotified;

        // plugins.rs
        NO_PLUGINS:                     EachNode,        Periodic,   Own,           Expected,   Ordinary;
        SAMPLERS_NOT_LISTED:            EachNode,        Periodic,   Own,           Unexpected, Mistake;
        PLUGIN_STOPPED:                 Sampling,        Periodic,   Own,           Unexpected, Sickness;
        PLUGIN_HUNG:                    Sampling,        Periodic,   Own,           Unexpected, Sickness;
        PLUGIN_BLOCKED:                 Sampling,        Periodic,   Own,           Unexpected, Sickness;
        PLUGIN_TOO_SLOW:                EachNode,        Periodic,   Own,           Unexpected, Ordinary;
        PLUGIN_NO_SAMPLES:              Sampling,        Periodic,   Own,           Unexpected, Mistake;
        PLUGIN_IDLE:                    EachNode,        Periodic,   Own,           Expected,   Ordinary;

        // storage.rs
        STORE_STALLED:                  Named,           Periodic,   Own,           Unexpected, Ordinary;
        STORE_NOT_WRITING:              Named,           Periodic,   Storage,       Unexpected, Mistake;
        ROWS_NOT_WRITTEN:               Named,           Periodic,   Own,           Unexpected, Ordinary;
        STORE_LOCKED:                   Carried,         Periodic,   Own,           Unexpected, Ordinary;
        STORE_NOT_SENDING:              Named,           Periodic,   Storage,       Unexpected, Ordinary;
        STORE_CHANGE_BLOCKED:           Carried,         Periodic,   Own,           Unexpected, Ordinary;
        STORE_NEEDS_RESTART:            Named,           Periodic,   Own,           Unexpected, Ordinary;
        STORE_COLUMNS_CHANGED:          Named,           Periodic,   Storage,       Unexpected, Mistake;
        ROWS_UNIDENTIFIED:              Named,           Periodic,   Own,           Unexpected, Ordinary;
        SCHEMA_MISMATCH:                Named,           Periodic,   Storage,       Unexpected, Ordinary;
        CONTAINER_BYPASSED:             Named,           Periodic,   Own,           Unexpected, Lossless;
        SPARE_STORE_MISMATCH:           Named,           Periodic,   Own,           Unexpected, Ordinary;
        STORE_METRIC_MISSING:           Named,           Periodic,   Storage,       Unexpected, Mistake;
        DECOMPOSITION_NO_ROWS:          Named,           Periodic,   Storage,       Unexpected, Mistake;
        DECOMPOSITION_CHANGED:          Named,           Periodic,   Own,           Unexpected, Ordinary;
        DECOMPOSITION_REQUIRED:         Named,           Periodic,   Storage,       Unexpected, Mistake;
        STORAGE_POLICY_CRASHES:         CarriedAtTimes,  Periodic,   Own,           Unexpected, Mistake;
        STORAGE_POLICY_MATCHES_NOTHING: Named,           Periodic,   Own,           Unexpected, Mistake;
    }
    events {
        //                              Affects
        // events/aggregator_drains.rs
        DRAIN_COMPLETE:                 Named;

        // events/balancing.rs
        HANDOVER_FAILED:                Named;
        GROUP_BALANCED:                 Named;

        // events/configuration.rs
        CONFIG_CHANGE:                  Named;
        CONFIG_UNCHANGED:               Named;
        CONFIG_WARNING:                 Named;
        CONFIG_SOURCE_RESTORED:         Named;
        ETCD_SETTINGS_RELOADED:         Named;
        ETCD_SETTINGS_NOT_RELOADED:     Named;
        CHECKPOINT_UNREADABLE:          Named;
        INTERNAL_ERROR:                 Named;
        DRAINS_UNREADABLE:              Named;
        DRAIN_ORPHANED:                 Named;
        DRAIN_ADDRESS_CHANGED:          Named;
        DRAINS_CARRIED_OVER:            Named;
        DRAINS_NOT_CARRIED_OVER:        Named;

        // events/daemons.rs
        EXTERNAL_CHANGE:                Named;
        FOUND_OBJECT_CHANGED:           Named;
        UPDATER_REMOVED:                Named;
        AGGREGATOR_SHARED:              Named;
        SETTING_UNSUPPORTED:            Named;
        PLUGIN_SAMPLES_LOST:            Named;
        CONTAINER_DERIVED:              Named;
        FILE_COLUMNS_CHANGED:           Named;
        SAMPLES_NOT_FETCHED:            Named;
        SAMPLES_NOT_STORED:             Named;

        // events/failover.rs
        FAILOVER_COMPLETE:              Carried;
        FAILOVER_RETRIED:               Carried;
        FAILOVER_INCOMPLETE:            Carried;
        CRASH_LOOP:                     Carried;

        // events/instances.rs
        INSTANCE_ROLE_CHANGED:          Named;
        INSTANCE_ISOLATED:              Named;
        INSTANCE_WAITING:               Named;
        SAMPLER_REPORT_TOO_LARGE:       Named;
        INSTANCE_REPORT_UNREADABLE:     Named;

        // events/notifier.rs
        NOTIFICATIONS_ENABLED:          Named;

        // events/reconfiguration.rs
        CONFIG_APPLIED:                 Named;
        STANDBY_DISABLED:               Named;
        DAEMON_REMOVED:                 Named;

        // events/service.rs
        MAESTRO_STARTING:               Named;
        MAESTRO_STOPPING:               Named;
        HTTP_LISTENING:                 Named;
        LOG_LINES_LOST:                 Named;
        HOST_LOOKUP_TIMEOUT:            Named;
        ETCD_WENT_BACK:                 Named;
        ETCD_TLS_FILES_INVALID:         Named;

        // events/supervision.rs
        SUPERVISION_STARTED:            Named;
        SUPERVISION_IDLE:               Named;
        SUPERVISION_STOPPING:           Named;
        SUPERVISION_STOPPED:            Named;
        LDMSD_STARTED:                  Named;
        LDMSD_ALREADY_RUNNING:          Named;
        LDMSD_NOT_STARTED:              Named;
        LDMSD_EXITED:                   Named;
        LDMSD_FALLBACK:                 Named;
        LDMSD_STOP_FAILED:              Named;
        LDMSD_FILE_ERROR:               Named;
        LDMSD_VARIABLE_IGNORED:         Named;
    }
}
