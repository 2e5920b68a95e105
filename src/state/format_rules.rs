//! What each store format changed in the behaviour of a node, as one predicate for each rule.
//!
//! Old and new nodes must get the same result from the same log entry, so a changed rule applies
//! only from a new format on. Code asks for a rule by name, and never compares a format with a
//! number. The state machine asks [`Context::rules`](crate::Context::rules), the rules of the entry.
//! Code that proposes commands asks [`State::rules`], those of the cluster.
//!
//! Only the rules of the newest format are public. No node serves below
//! [`OLDEST_SERVED`](hearth_base::formats::OLDEST_SERVED), so for other crates all earlier rules hold.
//! This crate still needs them to apply stored log entries.
//!
//! The rules of a released format never change. Fields and variants that a format added are marked
//! with [`Since`](hearth_base::formats::Since) instead. Code that only old formats reach is in the
//! modules named `legacy_formats`. See docs/formats.md.

use hearth_base::formats::{NEWEST, OLDEST};

use crate::State;

/// The rules of one store format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatRules(u8);

impl FormatRules {
    pub const fn of(format: u8) -> Self {
        Self(format)
    }

    /// The format that introduced a rule.
    pub fn first_format(rule: fn(Self) -> bool) -> u8 {
        let older = (OLDEST..NEWEST).find(|format| rule(Self(*format)));
        older.unwrap_or(NEWEST)
    }
}

impl State {
    /// Whether its deletions are in the journal. A state from an old backup can predate that.
    pub fn has_deletion_journal(&self) -> bool {
        self.rules().journals_deletions()
    }
}

/// Defines predicates that hold from a format on, with the given visibility.
macro_rules! since {
    ($visibility:vis format $format:literal: $($(#[$doc:meta])+ $rule:ident,)*) => {
        impl FormatRules {
            $(
                $(#[$doc])+
                $visibility const fn $rule(self) -> bool {
                    self.0 >= $format
                }
            )*
        }
    };
}

since! {
    pub(crate) format 2:

    // Accounts and permissions

    /// Logins and logouts set the time at which a user was last seen.
    records_last_seen,
    /// The entry that creates an account sends its welcome message.
    sends_welcome_message,
    /// A change of the administrators ends only the console logins of former ones.
    has_delegated_admins,
    /// The state machine checks the scopes of the caller, as the API does.
    checks_scopes,
    /// The members of the group that a property names are administrators.
    has_admin_group,
    /// Only administrators can change the LDAP settings and the administrators' group.
    guards_directory_properties,
    /// The cluster key is not a property that can be read or deleted.
    hides_cluster_key,

    // Sessions and messages

    /// A session acknowledges carbon copies like the messages addressed to it.
    confirms_carbon_copies,
    /// An acknowledgement also counts for the user's sessions on a dead node.
    confirms_for_hidden_sessions,
    /// The unacknowledged messages of an ended session go to the user's other sessions.
    redelivers_to_other_sessions,
    /// Messages that were erased or purged are not delivered again.
    skips_removed_messages_on_redelivery,
    /// Unacknowledged messages follow a renamed account, and end with a deleted one.
    unconfirmed_messages_follow_account,
    /// Clients know a new archived message by an opaque id instead of its number.
    hides_message_numbers,
    /// Room messages, and messages that no archive lists, are indexed by their author.
    indexes_message_authors,
    /// Timestamps in the archive go back when a wrong clock is corrected.
    corrects_archive_clock,

    // Rooms

    /// Private messages between occupants are archived.
    archives_private_room_messages,
    /// A user who blocks a room gets no invitations or notices from it.
    filters_messages_from_rooms,
    /// An occupant who joins again is treated as entering, not as changing presence.
    tells_joins_from_presence_updates,
    /// The departure of an occupant whose node is lost is announced only after a delay.
    lets_lost_occupants_return,
    /// Giving an occupant the role that they have is a no-op, also for owners and admins.
    accepts_unchanged_roles,
    /// An admin who bans themselves, another admin or an owner gets a specific refusal.
    explains_refused_bans,

    // API and operations

    /// Changes are recorded for the change feed and for webhooks.
    has_change_feed,
    /// Line breaks in the old and new values of an audit entry are escaped.
    escapes_audited_values,
    /// The entry that raises the format migrates what older formats stored elsewhere.
    migrates_on_raise,
}

since! {
    pub(crate) format 3:

    // Limits

    /// Accounts are charged for what they store and send, up to the limits in the entry.
    enforces_quotas,
    /// The data of a deleted account is removed over several entries.
    slices_account_cleanup,
    /// A PubSub node has a maximum number of affiliations.
    limits_pubsub_affiliations,
    /// The invitations of one room have a maximum size, and those of a bulk request a maximum
    /// number.
    limits_invitation_volume,

    // Jobs

    /// An entry that is full leaves the remaining lines of its batch to the next.
    splits_job_batches,
    /// Each caller has a share of the jobs, and some capacity is reserved for administrators.
    limits_jobs_per_caller,
    /// The failures that jobs keep have a maximum size.
    limits_job_failure_bytes,
    /// A job follows the rename or deletion of its owner.
    jobs_follow_owner,

    // Accounts and permissions

    /// Only administrators can change the settings for authentication, registration, audit
    /// retention and service permissions.
    guards_security_properties,
    /// Every spelling of `true` turns the welcome message on.
    normalizes_welcome_switch,
    /// A JID of another domain never refers to a local account.
    checks_domain_of_usernames,
    /// Clients can log in without an account, under names that no account can have.
    has_guests,
    /// Login tokens exist, and changes to their account revoke them.
    has_login_tokens,
    /// Accounts can be bound to the users of an OpenID Connect provider.
    has_single_sign_on,

    // Sessions and messages

    /// A login at the session limit evicts detached sessions.
    evicts_detached_sessions,
    /// An acknowledged message is removed from the offline queue.
    dequeues_confirmed_messages,
    /// A session does not get offline messages that it has been sent already.
    skips_offline_messages_already_sent,
    /// An account can do without an offline queue.
    has_optional_offline_queue,
    /// Users have privacy lists with limits, and not only a blocklist.
    has_privacy_lists,
    /// Users of other servers and components can join rooms, be invited and subscribe to PubSub
    /// nodes.
    has_federation,
    /// An import that runs again adds the messages that it skipped, in order of time.
    backfills_imported_messages,

    // API and operations

    /// The archive records what the message feed needs.
    has_message_feed,
    /// Each line of a job has its own events in the change feed.
    reports_each_job_line,
    /// The change feed reports the rosters that a shared group changes.
    reports_shared_rosters,
    /// The change feed reports chat services.
    reports_chat_services,
}

since! {
    pub(crate) format 4:

    /// Raising the format expires no position of a change feed that exists but is still empty.
    keeps_empty_feed_on_raise,
    /// The tables are in segment files, not in sled.
    keeps_tables_in_segments,

    // Accounts and permissions

    /// The first administrator is listed like any other, and an empty list names nobody.
    lists_first_administrator,
    /// Every property that lists accounts follows their renames and deletions, in any spelling.
    account_lists_follow_accounts,
    /// Commands name the administrator who proposed them. API keys, webhooks, jobs and login tokens
    /// record their issuer, and follow its rename or deletion.
    records_issuers,
    /// A write names the credentials that authenticated it, and is refused if they have been replaced.
    checks_credentials,
    /// A caller can change or delete only the API keys whose permissions they have.
    protects_stronger_keys,
    /// Login tokens and messages in the name of a delegated administrator need none of their scopes.
    treats_delegated_admins_as_chat_users,

    // Contacts and rooms

    /// Deleting or renaming an account cancels its subscriptions at other servers and components.
    cancels_subscriptions_of_ended_accounts,
    /// The affiliation of a domain with a room applies to its users.
    has_domain_affiliations,
    /// A room remembers the invitations of its occupants, and forwards only their declines.
    records_invitations,

    // Chat API

    /// Corrections and reactions are indexed by the message that they name, and a room's texts apart from its markers.
    indexes_message_purposes,
    /// An API caller can upload files, under the rules for sending messages. The server and components can own files.
    uploads_through_api,

    // Personal data

    /// Personal details in audit entries are encrypted with a key that is erased with their account.
    seals_personal_details,
    /// Every message that a user writes is indexed by its author, also an invitation or one without a
    /// body, and a room's history and subject name their author's archive.
    tracks_all_authors,

    // Overload

    /// Refusals shorten the input that they quote, and large remembered outcomes have a limit in bytes.
    bounds_outcomes,
    /// A session forgets no unacknowledged message. At its limit, it gets no further ones.
    keeps_unacknowledged_messages,
    /// Messages from rooms, nodes and the server are delivered by the same rules as all others, and fill an offline
    /// queue no further than those of guests. A request invites each account once.
    has_one_delivery_path,

    // Administrative controls

    /// Only administrators can change the properties of the archiving policy, and they take effect.
    has_archiving_policy,
}

since! {
    pub(crate) format 5:

    /// A webhook records the reach of an owner whose permissions end, and a takeover limits it to a reach.
    keeps_webhook_reach,
    /// Accounts, groups and rooms can be undeleted. The audit entry of a deletion names the account's archive.
    has_undeletion,
    /// Messages with a storage hint and those of rooms without an archive are unlisted, and so discarded.
    unlists_all_unarchived,
    /// `conversation.recordAll` takes effect, and only administrators can change it.
    has_recording,
    /// While a retention is set, only administrators can remove files or change for how long they are kept.
    guards_attachments,
    /// Deny rules also apply to users whose membership in a directory group is unknown.
    presumes_memberships,
    /// An API key for one account writes only to rooms that the account can access, and not under the server's nickname.
    checks_room_access_of_keys,
    /// The state has the periods in which messages were not archived, and the last names of renamed accounts.
    tracks_search_coverage,
}

since! {
    pub(crate) format 6:

    /// The role of an administrator can expire, and can be limited to client addresses.
    limits_administrators,
    /// An import stores a receipt, so that repeating it adds only what it has skipped.
    stores_import_receipts,
    /// Bans and deny rules hold for the last members of a lost group, and every deleted group leaves the properties.
    keeps_restrictions_of_lost_groups,
    /// Only a takeover frees an API key from its holder, and a key is suspended when its holder's role ends.
    keeps_key_holders,
    /// Deletions, renames and undeletions are in a journal, with a complete tombstone for each deletion. A directory
    /// entry that has returned can get the data of its deleted account or group.
    journals_deletions,
    /// While there is a record, a shorter retention is delayed. Under a retention, a deleted account's files are kept.
    guards_retention,
    /// An update that leaves an account or a room as it is keeps its modification time. The same credentials revoke nothing.
    ignores_unchanged_updates,
}

since! {
    pub(crate) format 7:

    /// The state has the networks that have recently used each credential, and how often an account's login throttle was lifted.
    records_known_networks,
    /// A backup follower's last report counts even if its index is lower, and can have an error.
    records_follower_errors,
}

since! {
    pub format 8:

    /// A new or renamed group cannot differ from another only in letter case or surrounding spaces.
    refuses_twin_groups,
    /// An update of a group can leave it as shared as it is.
    keeps_group_shared,
    /// Every shorter retention of messages, files or audit entries is delayed, also without a record.
    delays_every_shortening,
    /// The stored limits of the archive are never defaults, and say whether a member has stated its days.
    records_chosen_retention,
    /// The files of a deleted account always pass to the server, and return when it is undeleted.
    keeps_files_of_deleted_accounts,
    /// The definition of a room can omit fields, which keep their values if a reset would weaken the room, and can have
    /// names that are an account or else a domain.
    resolves_room_writes,
    /// An atomic change can delete or lock an account, or change its delegated role, so that it is checked for a lockout.
    guards_last_administrator,
    /// The API's shared secret is stored as a hash.
    hashes_shared_secret,
    /// API keys, tokens and signatures are derived from a key that is not in the state, and so in no backup.
    has_external_key,
    /// The fingerprint of a request also covers its idempotency key, which is not stored.
    salts_fingerprints,
    /// Deleting an API key or an administrator suspends the keys that it has made. The login tokens of a suspended key
    /// do not work, and are revoked if it is deleted.
    suspends_made_keys,
    /// One command ends all sessions, devices, login tokens and console logins of an account.
    signs_out_everywhere,
    /// Single sign-on takes an account with a role only if its password or an administrator has confirmed the binding.
    confirms_bindings,
    /// A new administrator of the chat or PubSub service loses their login tokens.
    revokes_tokens_of_service_admins,
    /// The audit log also hides the values of properties whose keys end in `token`, `apiKey` and the like.
    hides_credential_properties,
    /// An occupant whom a communication rule denies their room is removed, and a join is checked when it is applied.
    removes_denied_occupants,
    /// A user whose directory groups are not stored yet is under the bans of all of them.
    bans_ungrouped_users,
    /// Deleting a restricted vCard4 node deletes the vCard too.
    deletes_restricted_profiles,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_holds_from_its_format_on() {
        let holds = |format| FormatRules::of(format).evicts_detached_sessions();
        assert_eq!([1, 2, 3, NEWEST].map(holds), [false, false, true, true]);
        assert_eq!(FormatRules::first_format(FormatRules::has_change_feed), 2);
        assert_eq!(FormatRules::first_format(FormatRules::has_federation), 3);
    }
}
