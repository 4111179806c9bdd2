#!/bin/sh
# Installs Java's Sardine and npm's webdav into a folder. Its `bin/webdav-libraries` prints it.
set -eu
mkdir -p "$1/bin"
cd "$1"
npm install --silent --ignore-scripts --prefix . webdav@5.12.1
cat >pom.xml <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>skep</groupId><artifactId>clients</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>com.github.lookfirst</groupId><artifactId>sardine</artifactId><version>5.13</version>
  </dependency></dependencies>
</project>
POM
mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=jars
printf '#!/bin/sh\necho "%s"\n' "$PWD" >bin/webdav-libraries
chmod +x bin/webdav-libraries
