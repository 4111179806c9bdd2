#!/bin/sh
# Usage: unpack-debian.sh PACKAGE PROGRAM SUITE FOLDER
#
# Makes FOLDER/bin/PROGRAM-SUITE, which runs a program of another Debian suite with that
# suite's libraries. Nothing outside FOLDER changes, and root is not needed.
set -eu
package=$1
program=$2
suite=$3
mkdir -p "$4/bin" "$4/$suite"
cd "$4/$suite"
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
apt install --yes --download-only --no-install-recommends "$package"
for archive in apt/archives/*.deb; do
    dpkg-deb --extract "$archive" root
done
rm -r apt

binary=$(ls root/usr/*bin/"$program")
libraries=$(dirname root/usr/lib/*/libc.so.6)
loader=$(basename "$libraries"/ld-linux*)
cat >"../bin/$program-$suite" <<END
#!/bin/sh
home=\$(dirname "\$(readlink -f "\$0")")/../$suite
libraries=\$home/$libraries
export LC_ALL=C.UTF-8 QT_PLUGIN_PATH="\$libraries/qt6/plugins"
exec "\$libraries/$loader" --library-path "\$libraries:\$libraries/libproxy" \\
    "\$home/$binary" "\$@"
END
chmod +x "../bin/$program-$suite"
