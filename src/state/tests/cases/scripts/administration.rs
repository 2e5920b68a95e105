//! Scripts of accounts, integrations and policies.

use super::*;

/// A deny rule names a directory group, and for a while it is unknown whether Bob is a member.
pub(super) fn presumed_members(log: &mut Log) -> Option<()> {
    use communication_rules::{Action, Command, Party, Rule};

    log.add(directory_group())?;
    let rule = Rule {
        action: Action::Deny,
        from: Party::Group("Crew".into()),
        to: Party::Anyone,
        is_enabled: true,
        description: String::new(),
    };
    log.add(Command::Add((Arc::new(rule), None)))?;

    let presumed = (
        groups::PresumedGroup::Named("Crew".into()),
        vec![jid(BOB).bare],
    );
    log.add(Command::AddPresumed(presumed.clone()))?;
    log.add(Command::RemovePresumed(presumed))?;
    Some(())
}

/// A message from before format 5 is taken out of the archives after the upgrade.
pub(super) fn unlisted_after_upgrade(log: &mut Log) -> Option<()> {
    let classifying = FormatRules::first_format(FormatRules::unlists_all_unarchived);
    if log.format() < classifying {
        return None;
    }

    log.raise(classifying - 1);
    chat(log)?;
    log.raise(log.format());

    let first = log.state().messages.archived().start;
    log.add(messages::Command::Unlist(vec![first]))?;
    Some(())
}

/// A webhook is disabled after its deliveries have failed.
pub(super) fn webhook_progress(log: &mut Log) -> Option<()> {
    let id = log.add(webhook(Authority::Full))?;

    let (_, created) = log.state().webhooks.iter().next()?;
    let progress = webhooks::Progress {
        id,
        tag: created.tag,
        status: webhooks::DeliveryStatus {
            is_disabled: true,
            ..created.status.clone()
        },
    };
    log.add(webhooks::Command::RecordProgress(vec![progress]))?;
    Some(())
}

/// A job of three lines, whose second fails as expected, and which is stopped before the third.
pub(super) fn job_runs(log: &mut Log) -> Option<()> {
    let job = log.add(jobs::Command::Begin(jobs::NewJob {
        issuer: issuer(Authority::Full),
        stops_at_failure: false,
    }))?;

    let chunk = |(number, username)| {
        let request = crate::Part {
            command: arbitrary::create(username),
            audit: None,
            precondition: None,
        };
        let line = jobs::Line {
            number,
            requests: Ok(vec![request]),
        };
        jobs::Chunk {
            count: 1,
            lines: crate::encoding::encode(2, &vec![line]).unwrap().into(),
        }
    };
    log.add(jobs::Command::Add(jobs::NewChunks {
        job,
        offset: 0,
        chunks: (1..).zip(["dee", "ann", "eve"]).map(chunk).collect(),
    }))?;

    let expected = jobs::ExpectedError {
        refusal: crate::Refusal::UserExists("ann".into()),
        error: jobs::LineError {
            status: 409,
            exception: "UserAlreadyExistsException".into(),
            message: "the user exists".into(),
            resource: None,
        },
    };
    let errors = vec![(2, expected)];
    log.add(jobs::Command::SetExpectedErrors(jobs::ExpectedErrors {
        job,
        errors,
    }));

    log.add(jobs::Command::Start(job))?;
    log.add(jobs::Command::RunNextChunk(job))?;
    log.add(jobs::Command::RunNextChunk(job))?;
    log.add(jobs::Command::Stop(job))?;
    log.add(jobs::Command::Delete(job))?;
    Some(())
}

/// A directory user logs in, is renamed, and has that password refused. A directory group is renamed too.
pub(super) fn directory(log: &mut Log) -> Option<()> {
    let user = users::DirectoryUser {
        username: name("ann"),
        name: None,
        email: None,
        entry: users::Entry {
            dn: "uid=ann".into(),
            id: Some(ENTRY_ID),
            ..users::Entry::default()
        },
        vcard: None,
    };
    log.add(users::Command::SyncFromDirectory(users::SyncBatch {
        users: vec![user],
        adopts_local: false,
    }))?;
    log.add(directory_group())?;

    let verifier = Verifier::dummy(5000);
    log.add(users::Command::CacheCredentials(users::VerifiedPassword {
        username: name("ann"),
        password_changed: "".into(),
        verifier: Some(verifier.clone()),
        outdated: None,
    }))?;

    log.add(users::Command::RenameEntry(users::EntryRename {
        id: ENTRY_ID,
        from: name("ann"),
        to: name("anna"),
    }))?;
    log.add(groups::Command::RenameEntry(groups::GroupRename {
        id: ENTRY_ID,
        from: "Crew".into(),
        to: "Team".into(),
    }))?;
    log.add(users::Command::ForgetCredentials((name("anna"), verifier)))?;
    Some(())
}

/// The retention is shortened while messages are recorded, and that is confirmed.
pub(super) fn retention_hold(log: &mut Log) -> Option<()> {
    let retention = nodes::Retention {
        limits: nodes::ArchiveLimits {
            days: 90,
            messages: 1000,
        },
        cluster: uuid::Uuid::from_u128(1),
        is_chosen: None,
    };
    log.add(nodes::Command::SetRetention(nodes::RetentionChange {
        old: None,
        new: retention,
    }))?;
    log.add(set(properties::RECORD_ALL, "true"))?;
    log.add(set(properties::ARCHIVE_MAX_AGE, "1"))?;

    let hold = log.state().messages.retention_hold()?;
    log.add(messages::Command::ReleaseRetention(hold))?;
    Some(())
}

/// An audit entry has personal details of Ann, which are then erased.
pub(super) fn erased_details(log: &mut Log) -> Option<()> {
    log.add_with(audit::Command::WriteEntry, |proposal| {
        proposal.audit.as_mut().unwrap().personal = Some(arbitrary::personal_details());
    })?;
    log.add(audit::Command::EraseDetails(name("ann")))?;
    Some(())
}

/// Cid has more contacts than the deletion of an account removes in one entry.
pub(super) fn sliced_cleanup(log: &mut Log) -> Option<()> {
    if !log.state().rules().slices_account_cleanup() {
        return None;
    }

    let contact = |number| {
        let jid = BareJid::parse(&format!("{number}@x.org")).unwrap();
        (jid, rosters::Contact::default())
    };
    log.add(rosters::Command::Replace(vec![rosters::ImportedRoster {
        owner: name("cid"),
        contacts: (0..=CLEANUP_SLICE_SIZE).map(contact).collect(),
        requests: Vec::new(),
    }]))?;

    log.add(users::Command::Delete(name("cid")))?;
    log.add(log.state().cleanups.next()?)?;
    Some(())
}

/// The login tokens from an API key have more sessions than the key's revocation ends in one entry.
pub(super) fn sliced_revocation(log: &mut Log) -> Option<()> {
    if !log.state().rules().records_issuers() {
        return None;
    }

    log.add(create_key("portal", permissions(&[Area::Logins])))?;

    // A session counts twice in a slice, and one user cannot have enough of them.
    let users = ["ann", "bob", "cid"];
    for user in users {
        let issue = login_tokens::arbitrary::issue(name(user), None, u32::MAX.into());
        let token = log.add_with(issue, |proposal| {
            proposal.authority = Authority::Key("portal".into());
        })?;

        for number in 0..=CLEANUP_SLICE_SIZE / 2 / users.len() {
            let open = sessions::Command::Open(NewSession {
                login_token: Some(token),
                limit: u32::MAX,
                ..new_session(log, &format!("{user}@example.org/{number}"))
            });
            log.add_with(open, |proposal| proposal.audit = None)?;
        }
    }

    log.add(keys::Command::DeleteWithIssued("portal".into()))?;
    log.add(log.state().cleanups.next()?)?;
    Some(())
}

/// Ann logs in through single sign-on, and is logged out.
pub(super) fn single_sign_on(log: &mut Log) -> Option<()> {
    log.add(identities::Command::LogIn(identities::arbitrary::login(
        name("ann"),
        "1",
    )))?;
    log.add(identities::Command::LogOut(name("ann")))?;
    Some(())
}
