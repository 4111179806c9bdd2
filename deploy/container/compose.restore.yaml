# Add this file to compose.yaml to restore an off-site backup onto empty volumes.
# For a target in a folder, set SKEP_RESTORE_FOLDER to it, and SKEP_RESTORE_FROM to /mnt/backup.
# User 10001 must be able to read that folder and the sheet.
services:
  n1:
    configs: !reset []
    secrets: [sheet]
    environment:
      SKEP_RESTORE_FROM: ${SKEP_RESTORE_FROM:?name the backup target}
      SKEP_RESTORE_FLAGS:
      SKEP_SHEET_FILE: /run/secrets/sheet
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:
      AWS_REGION:
      AWS_ENDPOINT_URL:
    volumes:
      - ${SKEP_RESTORE_FOLDER:-backup}:/mnt/backup:ro

secrets:
  sheet:
    file: ${SKEP_SHEET_FILE:?name a file with the recovery sheet}

volumes:
  backup:
