// Unpacks an archive into the current folder, without reading its central directory.

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

class Unpack {
    public static void main(String[] arguments) throws Exception {
        try (var zip = new ZipInputStream(Files.newInputStream(Path.of(arguments[0])))) {
            for (ZipEntry entry; (entry = zip.getNextEntry()) != null; ) {
                var path = Path.of(entry.getName());
                if (entry.isDirectory()) {
                    Files.createDirectory(path);
                } else {
                    Files.copy(zip, path);
                }
                Files.setLastModifiedTime(path, entry.getLastModifiedTime());
            }
        }
    }
}
