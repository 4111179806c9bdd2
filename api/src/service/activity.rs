//! Watches, inboxes and the activity of files and people.
//!
//! Invariant: stored notices contain only ids. A notice is shown only if the reader may see the
//! entry or share that it is about, according to rights that were read after the notice was. The
//! exception is a [`refused_save`], whose notice has a name that its reader already knows.
//!
//! A *watch* is a user's subscription to the changes or reads of an entry. A *notice* is the stored
//! record of one event, and is shown to clients as an *activity*.

pub(crate) mod chat;
pub(crate) mod concerned;
pub(crate) mod digest;
pub(crate) mod findings;
mod former_names;
mod mass_change;
mod mentions;
mod notify;
pub(crate) mod reads;
pub(crate) mod refused_save;
pub(crate) mod shown;
pub(crate) mod worker;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::{
    Actor, Done, InboxQuery, PeopleAnswer, PeopleCommand, PeopleQuery, PutWatch, Query, ReadInbox,
    RecentQuery, answer, command, people_command, people_query, query,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use super::jobs::worker::cluster_context;
use super::{Service, command_of, id_bytes, required};
use crate::app::Caller;
use crate::auth::rights::{Action, Authorized, ChangeAccount, ReadAccount, Subject};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::by_id::entry_finder::{EntryFinder, ReadableEntry};

/// The answers of several datasources to one query.
pub(crate) type PeopleAnswers = Vec<(DatasourceId, PeopleAnswer)>;

/// The events that a watch reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WatchedEvents {
    /// Changes and comments.
    pub(crate) changes: bool,
    /// Downloads and previews.
    pub(crate) reads: bool,
}

impl Service {
    /// Reads messages or notices. The caller must decide afterwards what may be shown.
    ///
    /// Public: notices span workspaces, so rights are checked for each one that is shown.
    pub(crate) async fn query_people(
        &self,
        datasource: DatasourceId,
        what: people_query::What,
    ) -> Result<PeopleAnswer, Failure> {
        let what = Some(query::What::People(PeopleQuery { what: Some(what) }));
        let (question, deadline) =
            (Query { what, reach: None }, Instant::now() + limits::METADATA_WAIT);
        match self.metadata().query(datasource.into(), question, deadline).await?.what {
            Some(answer::What::People(answer)) => Ok(answer),
            _other => required(None, "messages or notices"),
        }
    }

    pub(super) async fn propose_people<A: Action, S: Subject>(
        &self,
        proof: Authorized<A, S>,
        datasource: DatasourceId,
        what: people_command::What,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = command::What::People(PeopleCommand { what: Some(what) });
        let (group, context) = (datasource.into(), context.continued());
        // Quotas limit files, and may name folders of another datasource.
        self.propose_with(&proof, group, what, &context, |command| command.quotas.clear()).await?;
        Ok(())
    }

    /// Proposes a command in the cluster's own name.
    async fn propose_upkeep(
        &self,
        datasource: DatasourceId,
        what: people_command::What,
    ) -> Result<Done, Failure> {
        let context = cluster_context("activity");
        let what = command::What::People(PeopleCommand { what: Some(what) });
        let command = command_of(Actor::default(), 0, what, &context);
        Ok(self.metadata().propose(datasource.into(), command, context.deadline()).await?.done)
    }
}

/// Reads the caller's inbox from the groups that can hold a part of it.
pub(crate) async fn inbox(caller: &Caller, query: InboxQuery) -> Result<PeopleAnswers, Failure> {
    let query = InboxQuery { user: id_bytes(caller.user().0), ..query };
    ask_concerned(caller, people_query::What::Inbox(query)).await
}

/// Marks everything in these answers of [`inbox`] as read.
pub(crate) async fn mark_read(caller: &Caller, inbox: &PeopleAnswers) -> Result<(), Failure> {
    for (datasource, answer) in inbox {
        let counters = answer.participant.unwrap_or_default();
        if counters.read < counters.notices {
            let what = people_command::What::ReadInbox(ReadInbox { until: counters.notices });
            let proof = caller.own::<ChangeAccount>()?;
            caller.service().propose_people(proof, *datasource, what, caller.context()).await?;
        }
    }
    Ok(())
}

/// Reads the latest changes of an entry and of everything below it.
pub(crate) async fn of_entry(caller: &Caller, uuid: EntryId) -> Result<PeopleAnswers, Failure> {
    let found = ReadableEntry::named(caller, uuid).await?;
    let query = RecentQuery { within: id_bytes(found.id.0), ..RecentQuery::default() };
    let (datasource, what) = (found.place.datasource(), people_query::What::Recent(query));
    Ok(vec![(datasource, caller.service().query_people(datasource, what).await?)])
}

/// Reads the latest changes that a user has made.
pub(crate) async fn of_user(caller: &Caller, user: RecordId) -> Result<PeopleAnswers, Failure> {
    let query = RecentQuery { actor: id_bytes(user.0), ..RecentQuery::default() };
    ask_concerned(caller, people_query::What::Recent(query)).await
}

/// Starts or changes the caller's watch on an entry. Without events, ends it.
pub(crate) async fn watch(
    caller: &Caller,
    found: &ReadableEntry,
    events: WatchedEvents,
) -> Result<(), Failure> {
    let put =
        PutWatch { entry: id_bytes(found.id.0), watched: events.changes, reads: events.reads };
    let what = people_command::What::PutWatch(put);
    let proof = caller.own::<ChangeAccount>()?;
    caller.service().propose_people(proof, found.place.datasource(), what, caller.context()).await
}

/// Returns the entries that the caller watches, including those that it can no longer see.
pub(crate) async fn watches(
    caller: &Caller,
) -> Result<BTreeMap<(DatasourceId, EntryId), WatchedEvents>, Failure> {
    let what = people_query::What::WatchesOf(id_bytes(caller.user().0));
    let mut watches = BTreeMap::new();
    for (datasource, answer) in ask_concerned(caller, what).await? {
        for (id, watch) in answer.ids.iter().zip(answer.watches) {
            let events = WatchedEvents { changes: !watch.ignores_changes, reads: watch.reads };
            watches
                .extend(EntryId::try_from(id.as_ref()).ok().map(|id| ((datasource, id), events)));
        }
    }
    Ok(watches)
}

/// Returns the watched entries that the caller can see, but stops after a limited number of
/// watches.
pub(crate) async fn watched_entries(
    caller: &Caller,
) -> Result<Vec<(ReadableEntry, WatchedEvents)>, Failure> {
    let (finder, mut entries) = (EntryFinder::new(caller)?, Vec::new());
    let watches = watches(caller).await?;
    for ((datasource, id), events) in watches.into_iter().take(limits::ACTIVITIES_EXAMINED) {
        entries.extend(finder.find(datasource, id).await?.map(|found| (found, events)));
    }
    Ok(entries)
}

async fn ask_concerned(
    caller: &Caller,
    what: people_query::What,
) -> Result<PeopleAnswers, Failure> {
    let _has_account = caller.own::<ReadAccount>()?;
    let datasources = concerned::groups_of(caller)?;
    let ask = |datasource: DatasourceId| caller.service().query_people(datasource, what.clone());
    let answers = join_all(datasources.clone().into_iter().map(ask)).await;
    datasources
        .into_iter()
        .zip(answers)
        .map(|(datasource, answer)| Ok((datasource, answer?)))
        .collect()
}
