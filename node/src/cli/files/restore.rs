//! `skep restore`: restores a file or folder to an earlier point in time.

use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::Args;
use skep_cluster::admin_wire::{JobProgressRequest, JobStage, RestoreReply, RestoreRequest};
use skep_placement::ids::RecordId;

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::{moment, output};

const AFTER_HELP: &str = "\
Everything below the path is restored at once: changed files get their old content as a new
version, deleted entries are undeleted, moved entries are moved back, and new entries go to
the recycle bin. No data is copied. To undo a restore, restore to a time just before it.

If more than 10,000 entries differ, the cluster restores them in steps, as a job. This
requires --as. The command then shows the job's progress; interrupting it does not stop the job.

With --as, personal files are followed through a hand-over, and restored in the heir's folder.
If they have moved to another part of a spread datasource, their past is copied beside it.

A bucket of any size needs no --as. A deleted one comes back if the path is its name.

Examples:
  skep restore common-files/plans --at 2026-11-20T08:00:00Z --dry-run
  skep restore common-files/plans --at 2026-11-20T08:00:00Z
  skep restore personal-files/thesis.odt --at yesterday --as alice";

/// The timeout for a restore that fits in a single command.
const LIMIT: Duration = Duration::from_secs(60);
/// The interval between polls of a job's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// How long to keep polling a node that does not respond.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// How long a node may report a newly queued job as unknown.
const JOB_UNKNOWN_MAX: Duration = Duration::from_secs(5);

/// Restores a file or folder to an earlier point in time.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RestoreArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Path to restore, as workspace/folder or workspace/folder/file.
    path: String,
    /// Time to restore to, such as 2h, yesterday or 2026-11-20T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = moment::past_text)]
    at: String,
    /// Acts with this user's permissions; personal files need it. If omitted, acts as the operator,
    /// who has full access. The user may be disabled; name a deleted one by id.
    #[arg(long = "as", default_value = "", value_name = "LOGIN", hide_default_value = true)]
    login: String,
    /// Shows what would change without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Allows new readers, such as those of cells and links that were created after that time.
    #[arg(long)]
    into_shares: bool,
    /// Restores although the datasource is frozen. Only the operator can do that.
    #[arg(long, conflicts_with = "login")]
    even_if_frozen: bool,
    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &RestoreArguments) -> Result<(), CliError> {
    let request = RestoreRequest {
        path: arguments.path.clone(),
        at: arguments.at.clone(),
        login: arguments.login.clone(),
        only_say: arguments.dry_run,
        into_shares: arguments.into_shares,
        even_if_frozen: arguments.even_if_frozen,
    };
    let ask = async |admin: Admin| {
        let done =
            admin.call_with_timeout(LIMIT, async |calls| calls.restore(request).await).await?;
        let text = if done.job.is_empty() { None } else { Some(follow(&admin, &done.job).await?) };
        Ok((done, text))
    };
    let (done, text) = arguments.target.with_admin(ask)?;
    let mut answer = match &text {
        Some(text) => {
            let job = uuid(&done.job);
            serde_json::json!({"at": done.at, "done": true, "job": job, "message": text})
        }
        None => json(&done, arguments.dry_run),
    };
    let mut path = arguments.path.clone();
    if !done.destination.is_empty() {
        let user = &done.destination_user;
        path = match user.as_str() {
            "" => format!("the deleted bucket, as {},", done.destination),
            user => format!("{:?} of {user}", done.destination),
        };
        answer["destination"] =
            serde_json::json!({"user": user, "path": done.destination, "copy": done.is_copy});
    }
    let past = format!("the state of {} at {}", arguments.path, done.at);
    output::line(match text {
        _ if arguments.json => answer.to_string(),
        Some(text) if done.is_copy => format!("{past} was copied to {path}: {text}"),
        None if done.is_copy => format!("{past} would be copied to {path}"),
        Some(text) => format!("{path} was restored to {}: {text}", done.at),
        None => message(&path, &done, arguments.dry_run),
    });
    advise(&arguments.login, &done);
    Ok(())
}

/// Says what is left to do after a restore for the user `login`.
fn advise(login: &str, done: &RestoreReply) {
    let holder = if done.destination.is_empty() { login } else { done.destination_user.as_str() };
    if holder.parse::<RecordId>().is_ok() {
        output::note(&format!(
            "nobody can open the home of a deleted account; after the restore, pass it on with \
             `skep user hand-over {holder} --heir LOGIN --yes`, even if you did that before"
        ));
    }
    if holder.is_empty() && !done.destination.is_empty() {
        output::note(&format!(
            "a bucket comes back without its grants and settings; give access with \
             `skep s3-key create LOGIN --bucket {}`",
            done.destination
        ));
    }
    if done.removed > 0 && !login.is_empty() {
        output::note(
            "all that arrived after that time is removed, including folders inherited in a \
             hand-over; to undo a restore, restore to a time just before it",
        );
    }
}

/// Shows a progress bar until the job is done, and returns the job's final message. The job does
/// not depend on the node that is polled.
pub(crate) async fn follow(admin: &Admin, job: &Bytes) -> Result<String, CliError> {
    let bar = output::permille_bar();
    let (mut last_reply, mut is_known) = (Instant::now(), false);
    loop {
        let asked = JobProgressRequest { job: job.clone() };
        let seen = match admin.ask(async |calls| calls.job_progress(asked).await).await {
            Ok(seen) => seen,
            Err(error)
                if error.is_not_found() && (is_known || last_reply.elapsed() > JOB_UNKNOWN_MAX) =>
            {
                return Err(error.with_detail(&format!(
                    "the result of job {} is no longer available",
                    uuid(job)
                )));
            }
            Err(error) if last_reply.elapsed() > SILENCE_MAX => {
                let id = uuid(job);
                return Err(error.with_detail(&format!(
                    "job {id} does not depend on this node and may still be running: check \
                         `skep status` on any node"
                )));
            }
            Err(error) => {
                bar.set_message(format!(
                    "no progress report for {} s ({error})",
                    last_reply.elapsed().as_secs()
                ));
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        (last_reply, is_known) = (Instant::now(), true);
        bar.set_position(seen.permille);
        bar.set_message(seen.message.clone());
        let failed = match seen.stage() {
            JobStage::Unspecified | JobStage::GoesOn => {
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            }
            JobStage::Finished => None,
            JobStage::Failed => Some("failed"),
            JobStage::Cancelled => Some("was cancelled"),
        };
        bar.finish_and_clear();
        return match failed {
            None => Ok(seen.message),
            Some(how) => {
                Err(CliError::failed(format!("the job {} {how}: {}", uuid(job), seen.message)))
            }
        };
    }
}

fn uuid(job: &[u8]) -> String {
    RecordId::try_from(job).map(|id| id.to_string()).unwrap_or_default()
}

fn json(done: &RestoreReply, dry_run: bool) -> serde_json::Value {
    serde_json::json!({
        "at": done.at,
        "done": !dry_run,
        "made": done.made,
        "reverted": done.reverted,
        "moved": done.moved,
        "removed": done.removed,
        "skipped": done.skipped,
        "skipped_notes": done.skipped_notes,
        "compared": done.looked_at,
    })
}

fn message(path: &str, done: &RestoreReply, dry_run: bool) -> String {
    // The count is withheld from a user who may not see everything.
    let compared = match done.looked_at {
        0 => String::new(),
        count => format!(" ({count} names compared)"),
    };
    if done.made + done.reverted + done.moved + done.removed + done.skipped == 0 {
        return format!("{path} already matches its state at {}: nothing to do{compared}", done.at);
    }
    let skipped = match done.skipped {
        0 => String::new(),
        count => format!(", {count} skipped ({})", done.skipped_notes.join("; ")),
    };
    let verb = if dry_run { "would be" } else { "was" };
    format!(
        "{path} {verb} restored to {}: {} undeleted, {} reverted to an older version, {} moved \
         back, {} removed{skipped}{compared}",
        done.at, done.made, done.reverted, done.moved, done.removed
    )
}

#[cfg(test)]
mod tests {
    use super::{RestoreReply, message};

    #[test]
    fn dry_run_output_differs_from_a_real_restore() {
        let done = RestoreReply {
            made: 1,
            at: "2026-11-20T08:00:00Z".to_owned(),
            ..RestoreReply::default()
        };
        assert!(message("ws/a", &done, true).contains("would be"));
        assert!(!message("ws/a", &done, false).contains("would"));
        assert!(!message("ws/a", &done, false).contains("compared"));
        assert!(message("ws/a", &RestoreReply::default(), false).contains("nothing to do"));
    }
}
