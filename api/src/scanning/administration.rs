//! Lets administrators set up and test the virus scanner, and see and release its findings.

use std::net::Ipv6Addr;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use skep_metadata::level::Level;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, ContentCommand, InfectedContent, ScannerSettings, answer, cluster_command,
    command, content_command, query,
};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::clamd::ScanFault;
use super::examination::WorkingScanner;
use super::{clamd, examination, limits};
use crate::app::Caller;
use crate::service::content::verdict::release_id;
use crate::service::lookup::datasource_named;
use crate::service::objects::buckets;
use crate::service::paths::instant;
use crate::service::people::identity::record_id;

/// The settings of virus scanning. A change keeps the fields that it omits.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct ScanSettings {
    /// True if files are scanned. Infected ones stay blocked either way.
    enabled: Option<bool>,
    /// The `HOST:PORT`, or the path of the Unix socket, at which every node reaches `clamd`.
    address: Option<String>,
    /// The names of the datasources that are not scanned.
    exempt_datasources: Option<Vec<String>>,
    /// The size of the pieces in which a file is scanned if `clamd` cannot read it whole.
    max_bytes: Option<u64>,
    /// Blocks the files that the scanner has not read in full. At first it is true.
    refuse_unscannable: Option<bool>,
    /// Enables a scanner without testing it first. It is never returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    force: Option<bool>,
}

/// A scanner to test.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct ScannerTest {
    /// Its `HOST:PORT` or the path of its socket. If empty, it is the saved one.
    address: String,
}

/// The files to scan again.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ScanAgain {
    /// Scans only the files that the status lists. An infected one is unblocked if it is clean now.
    infected: bool,
}

/// A scanner that works.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ScannerVersion {
    /// Its own words for its version and that of its signatures.
    version: String,
    /// The size of the largest file that it reads whole.
    max_file_bytes: u64,
    /// The way in which it lets files pass unread, and the remedy, or empty.
    weakness: String,
}

/// The state of virus scanning.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ScanStatus {
    enabled: bool,
    address: String,
    /// The scanner's version, if it is enabled and works.
    version: String,
    /// The reason why it does not work for this node, or empty.
    error: String,
    /// The size of the largest file that it reads whole, if it is enabled and works.
    max_file_bytes: u64,
    /// The way in which it lets files pass unread, and the remedy, or empty.
    weakness: String,
    /// The datasources in which a scan of all files, or of the blocked ones, has not ended.
    scanning_again: Vec<String>,
    /// The datasources that did not answer, or that have more findings than are listed.
    incomplete: Vec<String>,
    /// The infected contents, newest first.
    findings: Vec<ScanFinding>,
    /// The contents that are blocked because the scanner has not read them in full.
    unscannable: Vec<ScanFinding>,
}

/// A blocked content. Copies and versions may share it.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ScanFinding {
    /// The id by which it is released.
    id: String,
    /// The scanner's name for what it has found, or the reason why it has not finished.
    name: String,
    datasource: String,
    /// The path in that datasource of the file in which it was found, with the login in place of a
    /// home. Empty if that file is deleted, although copies may remain.
    path: String,
    /// The login of its author, or of the owner of the link that it came through, or empty.
    author: String,
    /// The time of the finding, as RFC 3339.
    found_at: String,
}

pub(crate) fn settings(caller: &Caller) -> Result<ScanSettings, Failure> {
    let _may_administer = caller.administer()?;
    stored(caller.view()).map(shown)
}

/// Changes the settings. A scanner that comes into use must pass the test first.
pub(crate) async fn change(caller: &Caller, sent: ScanSettings) -> Result<ScanSettings, Failure> {
    let _may_administer = caller.administer()?;
    let was = stored(caller.view())?;
    let mut wanted = ScannerSettings {
        enabled: sent.enabled.unwrap_or(was.enabled),
        address: sent.address.as_deref().unwrap_or(&was.address).trim().to_owned(),
        exempt: sent.exempt_datasources.unwrap_or_else(|| was.exempt.clone()),
        bytes_max: sent.max_bytes.unwrap_or(was.bytes_max),
        refuses_unscannable: sent.refuse_unscannable.unwrap_or(was.refuses_unscannable),
        ..was.clone()
    };
    if wanted.enabled || !wanted.address.is_empty() {
        check_address(&wanted.address)?;
    }
    if !(1..=limits::BYTES_MAX_HIGHEST).contains(&wanted.bytes_max) {
        let why = "MaxBytes: use at least 1 byte, and less than 2 GiB";
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    for name in &wanted.exempt {
        if name != buckets::DATASOURCE && !was.exempt.contains(name) {
            datasource_named(caller.view(), name)?;
        }
    }
    let is_new = wanted.enabled && !(was.enabled && was.address == wanted.address);
    let starts_refusing = wanted.refuses_unscannable && !was.refuses_unscannable;
    let asks_to_refuse = sent.refuse_unscannable == Some(true);
    if sent.force == Some(true) {
        wanted.was_tested = false;
    } else if is_new || (wanted.enabled && starts_refusing) {
        require_no_gap(&wanted.address).await?;
        wanted.was_tested = true;
    } else if wanted.enabled && asks_to_refuse && !was.was_tested {
        // Sending the settings of an upgraded cluster again must neither fail nor block its files.
        wanted.was_tested = require_no_gap(&wanted.address).await.is_ok();
    }
    wanted.refuses_partly_read = wanted.refuses_unscannable
        && (was.refuses_partly_read || starts_refusing || (asks_to_refuse && wanted.was_tested));
    if caller.service().metadata().level() < Level::SIX {
        wanted.refuses_partly_read = false;
        wanted.was_tested = false;
    }
    if wanted != was {
        propose(caller, cluster_command::What::PutScanner(wanted.clone())).await?;
    }
    // The contents that only the former setting has withheld may pass now.
    let stops_refusing = was.refuses_unscannable && !wanted.refuses_unscannable;
    if stops_refusing && wanted.enabled && !was.address.is_empty() {
        propose(caller, cluster_command::What::RecheckBlocked(true)).await?;
    }
    Ok(shown(wanted))
}

pub(crate) async fn test(caller: &Caller, sent: ScannerTest) -> Result<ScannerVersion, Failure> {
    let _may_administer = caller.administer()?;
    let address = match sent.address.trim() {
        "" => stored(caller.view())?.address,
        named => named.to_owned(),
    };
    check_address(&address)?;
    probe(&address).await
}

/// Starts the scan of all versions of all files, or that of the blocked ones. Returns its promise.
pub(crate) async fn scan_again(caller: &Caller, sent: ScanAgain) -> Result<&'static str, Failure> {
    let (what, promise) = if sent.infected {
        (cluster_command::What::RecheckBlocked(true), "the blocked files will be scanned again")
    } else {
        (cluster_command::What::ScanAgain(true), "all files will be scanned again")
    };
    propose(caller, what).await.map(|()| promise)
}

pub(crate) async fn release(caller: &Caller, id: &str) -> Result<(), Failure> {
    let proof = caller.administer()?;
    let unknown = || {
        let why = format!("no blocked file has the id {id:?}; `skep scan status` lists them");
        Failure::new(ErrorCode::NotFound, why)
    };
    let (datasource, content) = id.split_once('-').ok_or_else(unknown)?;
    let datasource = DatasourceId(datasource.parse().ok().ok_or_else(unknown)?);
    caller.view().datasource(datasource)?.ok_or_else(unknown)?;
    let content = content.parse().ok().ok_or_else(unknown)?;
    let what = Some(content_command::What::ReleaseContent(content));
    let what = command::What::Content(ContentCommand { what });
    match caller.service().propose(&proof, datasource.into(), what, caller.context()).await {
        Err(failure) if failure.code == ErrorCode::NotFound => Err(unknown()),
        proposed => proposed.map(drop),
    }
}

pub(crate) async fn status(caller: &Caller) -> Result<ScanStatus, Failure> {
    let _may_administer = caller.administer()?;
    let view = caller.view();
    let Some(settings) = view.scanner()? else { return Ok(ScanStatus::default()) };
    let address = settings.address.clone();
    let mut status = ScanStatus { enabled: settings.enabled, address, ..ScanStatus::default() };
    let groups: Vec<_> = view.serving_datasources()?.iter().map(|it| DatasourceId(it.id)).collect();
    let ask = |id| caller.service().query_as_cluster(id, query::What::Infected(true));
    let answers = join_all(groups.clone().into_iter().map(ask)).await;
    for (group, answer) in groups.into_iter().zip(answers) {
        let name = view.whole_datasource(group)?.unwrap_or_default().name;
        let Ok(Some(answer::What::Infected(page))) = answer.map(|answer| answer.what) else {
            status.incomplete.push(name);
            continue;
        };
        for found in page.contents {
            status.findings.push(finding(view, group, &name, found)?);
        }
        for found in page.withheld {
            status.unscannable.push(finding(view, group, &name, found)?);
        }
        let progress = page.progress.unwrap_or_default();
        let is_walking = progress.round < settings.round || !progress.entry.is_empty();
        let is_rechecking =
            progress.recheck_round < settings.recheck_round || progress.recheck_from != 0;
        if settings.enabled && (is_rechecking || (is_walking && !settings.exempt.contains(&name))) {
            status.scanning_again.push(name.clone());
        }
        status.incomplete.extend(page.more.then_some(name));
    }
    for names in [&mut status.scanning_again, &mut status.incomplete] {
        names.sort();
        names.dedup();
    }
    for list in [&mut status.findings, &mut status.unscannable] {
        list.sort_by(|left, right| right.found_at.cmp(&left.found_at));
    }
    if settings.enabled {
        match examination::check(caller.service(), settings).await {
            Ok(WorkingScanner { version, abilities }) => {
                status.version = version;
                status.max_file_bytes = abilities.bytes_max;
                status.weakness = examination::weakness(settings, abilities).unwrap_or_default();
            }
            Err(fault) => status.error = fault.to_string(),
        }
    }
    Ok(status)
}

fn finding(
    view: &SystemView,
    group: DatasourceId,
    datasource: &str,
    found: InfectedContent,
) -> Result<ScanFinding, Failure> {
    let verdict = found.verdict.unwrap_or_default();
    let top = found.path.split('/').next().unwrap_or_default();
    let owner = top.parse().ok().map(|id| view.user(id)).transpose()?.flatten();
    let path = match owner {
        Some(owner) => found.path.replacen(top, &owner.login, 1),
        None => found.path.clone(),
    };
    Ok(ScanFinding {
        id: release_id(group, found.content),
        name: verdict.reason,
        datasource: datasource.to_owned(),
        path,
        author: view.user(record_id(&found.author))?.unwrap_or_default().login,
        found_at: instant::show(verdict.stamp),
    })
}

fn stored(view: &SystemView) -> Result<ScannerSettings, Failure> {
    Ok(view.scanner()?.cloned().unwrap_or_else(|| ScannerSettings {
        exempt: vec![buckets::DATASOURCE.to_owned()],
        bytes_max: limits::BYTES_MAX_DEFAULT,
        refuses_unscannable: true,
        refuses_partly_read: true,
        ..ScannerSettings::default()
    }))
}

fn shown(settings: ScannerSettings) -> ScanSettings {
    ScanSettings {
        enabled: Some(settings.enabled),
        address: Some(settings.address),
        exempt_datasources: Some(settings.exempt),
        max_bytes: Some(settings.bytes_max),
        refuse_unscannable: Some(settings.refuses_unscannable),
        force: None,
    }
}

async fn propose(caller: &Caller, what: cluster_command::What) -> Result<(), Failure> {
    let proof = caller.administer()?;
    let what = command::What::Cluster(ClusterCommand { what: Some(what) });
    let context = caller.context().continued();
    caller.service().propose(&proof, GroupId::SYSTEM, what, &context).await.map(drop)
}

async fn probe(address: &str) -> Result<ScannerVersion, Failure> {
    let broken = |fault: ScanFault| {
        let why = format!("the virus scanner at {address} does not work: {fault}");
        Failure::new(ErrorCode::BadRequest, why)
    };
    let version = clamd::probe(address).await.map_err(broken)?;
    let abilities = Box::pin(examination::examine(address)).await.map_err(broken)?;
    let weakness = abilities.gap.map(examination::with_remedy).unwrap_or_default();
    Ok(ScannerVersion { version, max_file_bytes: abilities.bytes_max, weakness })
}

async fn require_no_gap(address: &str) -> Result<(), Failure> {
    let weakness = probe(address).await?.weakness;
    if weakness.is_empty() {
        return Ok(());
    }
    let why = format!("the virus scanner at {address} would let files pass unread: it {weakness}");
    Err(Failure::new(ErrorCode::BadRequest, why))
}

fn check_address(address: &str) -> Result<(), Failure> {
    if address.starts_with('/')
        && address.len() <= limits::SOCKET_PATH_BYTES_MAX
        && !address.contains(char::is_control)
    {
        return Ok(());
    }
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    let is_name = !host.is_empty()
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if (is_name || bracketed.is_some_and(|host| host.parse::<Ipv6Addr>().is_ok()))
        && port.parse::<u16>().is_ok_and(|port| port > 0)
        && address.len() <= limits::ADDRESS_BYTES_MAX
    {
        return Ok(());
    }
    let why = "Address: name the scanner as HOST:PORT, or by the whole path of its socket, such \
               as /run/clamav/clamd.ctl";
    Err(Failure::new(ErrorCode::BadRequest, why))
}
