# Add this file to compose.yaml to give n1 a folder for off-site backups, at /var/backups/skep.
# $SKEP_BACKUP_DIR is a mounted disk or share to which user 10001 can write.
services:
  n1:
    volumes:
      - ${SKEP_BACKUP_DIR:?name a folder on another disk}:/var/backups/skep
