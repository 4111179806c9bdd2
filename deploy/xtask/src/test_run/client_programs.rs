//! Installs the client programs that the tests run against real nodes.
//!
//! Those that Debian lacks go into the target folder. If an installation fails, the tests that
//! need it are counted as skipped.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::cli::TestOptions;
use crate::fault::Fault;
use crate::packages::{self, DebianPackage, on_path};
use crate::{output, target};

const PYTHON_VERSION: &str = include_str!("../../../../.python-version").trim_ascii();
const REQUIREMENTS: &str = include_str!("../../../../chaos-tests/clients/requirements.txt");
const NC_PY_API: &str = "nc-py-api==0.31.0";
const JOPLIN: &str = "joplin@3.5.1";

const QUICK: &[DebianPackage] = &[
    DebianPackage::client("rclone", || on_path("rclone").is_some()),
    DebianPackage::client("restic", || on_path("restic").is_some()),
    DebianPackage::client("curl", || on_path("curl").is_some()),
    DebianPackage::client("jq", || on_path("jq").is_some()),
    DebianPackage::client("lftp", || on_path("lftp").is_some()),
    DebianPackage::client("nextcloud-desktop-cmd", || on_path("nextcloudcmd").is_some()),
    DebianPackage::client("python3-venv", || {
        succeeds(Command::new("python3").args(["-c", "import ensurepip"]).stderr(Stdio::null()))
    }),
];

const LONG: &[DebianPackage] = &[
    DebianPackage::client("owncloud-client-cmd", || on_path("owncloudcmd").is_some()),
    DebianPackage::client("davfs2", || on_path("mount.davfs").is_some()),
    DebianPackage::client("bindfs", || on_path("bindfs").is_some()),
    DebianPackage::client("btrfs-progs", || on_path("mkfs.btrfs").is_some()),
    DebianPackage::client("xfsprogs", || on_path("mkfs.xfs").is_some()),
    DebianPackage::client("s3cmd", || on_path("s3cmd").is_some()),
    DebianPackage::client("vim", || on_path("vim").is_some()),
    DebianPackage::client("libreoffice-writer-nogui", || on_path("soffice").is_some()),
    DebianPackage::client("ffmpegthumbnailer", || on_path("ffmpegthumbnailer").is_some()),
    DebianPackage::client("heif-thumbnailer", || on_path("heif-thumbnailer").is_some()),
    DebianPackage::client("libtiff-tools", || on_path("tiff2rgba").is_some()),
    DebianPackage::client("poppler-utils", || on_path("pdftoppm").is_some()),
    DebianPackage::client("valgrind", || on_path("valgrind").is_some()),
    DebianPackage::client("default-jdk-headless", || on_path("javac").is_some()),
    DebianPackage::client("maven", || on_path("mvn").is_some()),
    DebianPackage::client("npm", || on_path("npm").is_some()),
];

/// Installs the programs that are missing.
pub(super) fn install_missing(options: &TestOptions) -> Result<(), Fault> {
    let [python, rclone, joplin, minio, nextcloud, nginx, haproxy, webdav] = folders()?;
    packages::ensure_if_possible(QUICK);
    // This also replaces an environment that another version of Python has left behind.
    let mut venv = Command::new(format!("python{PYTHON_VERSION}"));
    install(&python, &format!("pip{PYTHON_VERSION}"), venv.args(["-m", "venv", "--clear"]));
    let mut pip = Command::new(python.join("bin/pip"));
    pip.args(["install", "--quiet", "--disable-pip-version-check"]);
    let wanted = REQUIREMENTS.lines().filter(|line| options.long || !line.ends_with("# long"));
    if !succeeds(pip.args(wanted.flat_map(str::split_whitespace).filter(|it| it.contains("==")))) {
        output::warning("the Python clients are missing: their tests are counted as skipped");
    }
    if options.long {
        packages::ensure_if_possible(LONG);
        // This library replaces urllib3, so it gets a folder of its own. It depends on fastapi.
        let mut pip = Command::new(python.join("bin/pip"));
        pip.args(["install", "--quiet", NC_PY_API, "--target"]);
        install(&python.join("nc-py-api"), "fastapi", &mut pip);
        // Debian's rclone is too old to upload in chunks.
        let create =
            "create rclone --yes --quiet --override-channels --channel conda-forge --prefix";
        install(&rclone, "rclone", Command::new("micromamba").args(create.split(' ')));
        let create = create.replace("rclone", "minio-server");
        let both = create.replace("minio-server", "minio-server minio-client");
        install(&minio, "mc", Command::new("micromamba").args(both.split(' ')));
        let create = create.replace("minio-server", "nginx");
        install(&nginx, "nginx", Command::new("micromamba").args(create.split(' ')));
        // Of Joplin's native modules, the command line needs only SQLite.
        let script = format!(
            "npm install --global --ignore-scripts {JOPLIN} --prefix \"$0\" && \
             npm rebuild --global sqlite3 --prefix \"$0\""
        );
        install(&joplin, "joplin", Command::new("sh").args(["-c", &script]));
        // Newer sync clients delete local files in cases in which that of Debian 12 keeps them.
        let unpack = target::workspace_root().join("chaos-tests/clients/unpack-debian.sh");
        for suite in ["trixie", "sid"] {
            let wanted = ["nextcloud-desktop-cmd", "nextcloudcmd", suite];
            install(
                &nextcloud,
                &format!("nextcloudcmd-{suite}"),
                Command::new(&unpack).args(wanted),
            );
        }
        let libraries = target::workspace_root().join("chaos-tests/clients/uploads/install.sh");
        install(&webdav, "webdav-libraries", &mut Command::new(libraries));
        // conda-forge has no HAProxy.
        install(&haproxy, "haproxy-sid", Command::new(&unpack).args(["haproxy", "haproxy", "sid"]));
    }
    Ok(())
}

/// Returns true if ruff accepts the Python scripts, or `None` if it is missing.
pub(super) fn lint_scripts() -> Result<Option<bool>, Fault> {
    let [python, ..] = folders()?;
    let (ruff, scripts) =
        (python.join("bin/ruff"), target::workspace_root().join("chaos-tests/clients"));
    let mut check = Command::new(&ruff);
    check.args(["check", "--no-cache"]).arg(scripts);
    Ok(ruff.exists().then(|| succeeds(&mut check)))
}

/// Returns the folders whose `bin` has the programs.
pub(super) fn folders() -> Result<[PathBuf; 8], Fault> {
    let tools = target::target_dir()?.join("tools");
    Ok(["python", "rclone", "joplin", "minio", "nextcloud", "nginx", "haproxy", "webdav"]
        .map(|name| tools.join(name)))
}

/// Runs an installer with the folder as its last argument, unless the folder has the program.
fn install(folder: &Path, program: &str, installer: &mut Command) {
    if !folder.join("bin").join(program).exists() {
        output::line(&format!("installing {program} into {}", folder.display()));
        if !succeeds(installer.arg(folder)) {
            output::warning(&format!("{program} could not be installed"));
        }
    }
}

fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).status().is_ok_and(|status| status.success())
}
