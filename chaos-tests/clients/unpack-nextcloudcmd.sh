#!/bin/sh
# Usage: unpack-nextcloudcmd.sh SUITE FOLDER
#
# Makes FOLDER/bin/nextcloudcmd-SUITE, which runs the client of another Debian suite with that
# suite's libraries. Nothing outside FOLDER changes, and root is not needed.
set -eu
suite=$1
mkdir -p "$2/bin" "$2/$suite"
cd "$2/$suite"
rm -rf apt root
mkdir -p apt/lists/partial apt/archives/partial apt/none root
: >apt/status

mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$')
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" \
    >apt/sources.list
apt() {
    apt-get -qq -o Dir::Etc::SourceList="$PWD/apt/sources.list" \
        -o Dir::Etc::SourceParts="$PWD/apt/none" -o Dir::State::Lists="$PWD/apt/lists" \
        -o Dir::State::status="$PWD/apt/status" -o Dir::Cache="$PWD/apt" \
        -o Acquire::Languages=none -o Debug::NoLocking=true "$@"
}
apt update
apt install --yes --download-only --no-install-recommends nextcloud-desktop-cmd
for package in apt/archives/*.deb; do
    dpkg-deb --extract "$package" root
done
rm -r apt

libraries=$(dirname root/usr/lib/*/libc.so.6)
loader=$(basename "$libraries"/ld-linux*)
cat >"../bin/nextcloudcmd-$suite" <<END
#!/bin/sh
home=\$(dirname "\$(readlink -f "\$0")")/../$suite
libraries=\$home/$libraries
export LC_ALL=C.UTF-8 QT_PLUGIN_PATH="\$libraries/qt6/plugins"
exec "\$libraries/$loader" --library-path "\$libraries:\$libraries/libproxy" \\
    "\$home/root/usr/bin/nextcloudcmd" "\$@"
END
chmod +x "../bin/nextcloudcmd-$suite"
