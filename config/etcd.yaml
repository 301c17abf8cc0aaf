# How to connect to etcd, and which maestro instances share the work. Pass this file with --cluster.

cluster: orion              # Informational only. Select the cluster with --prefix.

members:                    # List all etcd members. maestro uses any member that responds.
  - host: 127.0.0.1
    port: 2379

# maestro_members:          # Only to share the work among instances, of which a majority must run. Omit it for a spare.
#   - host: maestro-1
#     port: 4411
#   - host: maestro-2
#     port: 4411
#   - host: maestro-3
#     port: 4411

# For TLS, the CA that signed etcd's certificates:
# ca: /etc/maestro/ca.pem

# If etcd requires a client certificate:
# cert: /etc/maestro/maestro.pem
# key: /etc/maestro/maestro.key

# If etcd requires a user and password:
# user: maestro
# password: change-me
