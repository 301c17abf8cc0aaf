//! The `naive` plugin: each side sends its user and group ID, which are not verified
//! ([`crate::ldmsd::protocol::authentication`]).

use super::AuthError;

/// The user and group ID of one side of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credentials {
    /// User 0 has all permissions.
    pub uid: u32,
    pub gid: u32,
}

impl Credentials {
    /// The ID that LDMS sends if none is configured. A daemon treats it as its own user, who has all permissions.
    pub(crate) const NOBODY: u32 = 65534;
}

#[derive(Debug)]
pub(super) struct Naive {
    own: Credentials,
    peer: Option<Credentials>,
}

impl Naive {
    pub(super) fn new(own: Credentials) -> Naive {
        Naive { own, peer: None }
    }

    pub(super) fn first_message(&self) -> Vec<u8> {
        [self.own.uid.to_be_bytes(), self.own.gid.to_be_bytes()].concat()
    }

    pub(super) fn receive(&mut self, message: &[u8]) -> Result<(), AuthError> {
        let malformed = AuthError::Malformed { plugin: "naive" };
        let (uid, gid) = message.split_first_chunk().ok_or_else(|| malformed.clone())?;
        let gid = gid.try_into().map_err(|_| malformed)?;
        self.peer = Some(Credentials { uid: u32::from_be_bytes(*uid), gid: u32::from_be_bytes(gid) });
        Ok(())
    }

    pub(super) fn peer(&self) -> Option<Credentials> {
        self.peer
    }
}
