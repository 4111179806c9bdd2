"""Object lock: its configuration, retentions and legal holds."""

import time
import uuid
from datetime import UTC, datetime, timedelta

from bucket_case import CLIENT, OTHER, BucketCase, InBucket

ENABLED = {"ObjectLockEnabled": "Enabled"}
BYPASS = {"BypassGovernanceRetention": True}


def after(**period):
    return datetime.now(UTC).replace(microsecond=0) + timedelta(**period)


def default(**retention):
    return {**ENABLED, "Rule": {"DefaultRetention": retention}}


class ObjectLock(BucketCase):
    def setUp(self):
        self.bucket = f"locked.{uuid.uuid4()}"
        self.s3, self.other = InBucket(CLIENT, self.bucket), InBucket(OTHER, self.bucket)
        self.s3.create_bucket(ObjectLockEnabledForBucket=True)

    def tearDown(self):
        named = "[Versions, DeleteMarkers][].{Key: Key, VersionId: VersionId}"
        versions = self.pages("list_object_versions", named)
        self.assertNotIn("Errors", self.s3.delete_objects(Delete={"Objects": versions}, **BYPASS))
        self.s3.delete_bucket()

    def write(self, key, **options):
        return {"Key": key, "VersionId": self.s3.put_object(Key=key, **options)["VersionId"]}

    def test_the_default_applies_to_new_versions(self):
        self.assertHas(self.other.get_bucket_versioning(), Status="Enabled")
        with self.refused(409, "InvalidBucketState"):
            self.s3.put_bucket_versioning(VersioningConfiguration={"Status": "Suspended"})
        self.assertHas(self.other.get_object_lock_configuration(), ObjectLockConfiguration=ENABLED)
        self.put("before")
        rule = default(Mode="GOVERNANCE", Years=1)
        self.s3.put_object_lock_configuration(ObjectLockConfiguration=rule)
        self.s3.create_bucket(ObjectLockEnabledForBucket=True)
        for wrong, code in [
            ({"ObjectLockEnabled": "Disabled"}, "MalformedXML"),
            (default(Mode="governance", Days=1), "MalformedXML"),
            (default(Mode="GOVERNANCE", Days=1, Years=1), "MalformedXML"),
            (default(Mode="GOVERNANCE", Days=0), "InvalidRetentionPeriod"),
            (default(Mode="GOVERNANCE", Years=-1), "InvalidRetentionPeriod"),
            (default(Mode="GOVERNANCE", Years=101), "InvalidRetentionPeriod"),
        ]:
            with self.refused(400, code):
                self.s3.put_object_lock_configuration(ObjectLockConfiguration=wrong)
        self.assertHas(self.other.get_object_lock_configuration(), ObjectLockConfiguration=rule)
        for read in self.other.get_object_retention, self.other.get_object_legal_hold:
            with self.refused(404, "NoSuchObjectLockConfiguration"):
                read(Key="before")
        version = self.write("after")
        retention = self.other.get_object_retention(Key="after")["Retention"]
        self.assertTrue(after(days=365) < retention["RetainUntilDate"] < after(days=367))
        self.s3.put_object_retention(Key="after", Retention=retention)
        for change in {"Mode": "COMPLIANCE"}, {"RetainUntilDate": after(days=1)}:
            with self.refused(403, "AccessDenied"):
                self.s3.put_object_retention(Key="after", Retention={**retention, **change})
        self.s3.put_object_retention(Key="after", Retention={}, **BYPASS)
        self.s3.delete_object(**version)

    def test_every_kind_of_write_takes_the_headers(self):
        lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": after(days=9),
                "ObjectLockLegalHoldStatus": "ON"}
        self.write("put", Body="x", **lock)
        self.write("folder/", **lock)
        self.s3.copy_object(Key="copy", CopySource=f"{self.bucket}/put", **lock)
        self.s3.copy_object(Key="free", CopySource=f"{self.bucket}/put")
        self.assertHas(self.other.head_object(Key="free"), **dict.fromkeys(lock))
        upload = self.s3.create_multipart_upload(Key="parts", **lock)["UploadId"]
        etag = self.s3.upload_part(Key="parts", UploadId=upload, PartNumber=1, Body="x")["ETag"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
        self.s3.complete_multipart_upload(Key="parts", UploadId=upload, MultipartUpload=parts)
        for key in "put", "folder/", "copy", "parts":
            head = self.other.head_object(Key=key)
            self.assertHas(head, **lock)
            version = {"Key": key, "VersionId": head["VersionId"]}
            marker = self.s3.delete_object(Key=key)["VersionId"]
            with self.refused(405, "MethodNotAllowed"):
                self.s3.get_object_retention(Key=key, VersionId=marker)
            self.assertHas(self.other.get_object(**version), **lock)
            with self.refused(403, "AccessDenied"):
                self.s3.delete_object(**version, **BYPASS)
            self.s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
            self.assertHas(self.other.get_object_legal_hold(**version), LegalHold={"Status": "OFF"})
            errors = self.s3.delete_objects(Delete={"Objects": [version]})["Errors"]
            self.assertHas(errors[0], Code="AccessDenied", **version)
        for wrong in [{"ObjectLockMode": "GOVERNANCE"}, {"ObjectLockLegalHoldStatus": "on"},
                      {**lock, "ObjectLockRetainUntilDate": after(days=-1)}]:
            with self.refused(400, "InvalidArgument"):
                self.write("wrong", **wrong)

    def test_a_short_retention_ends(self):
        until = after(seconds=4)
        version = self.write("a", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
        while "Errors" in self.s3.delete_objects(Delete={"Objects": [version]}, **BYPASS):
            self.assertLess(time.time(), until.timestamp() + 60)
            time.sleep(0.2)
        self.assertGreater(time.time(), until.timestamp() - 0.1)
        self.put("b")


class WithoutLock(BucketCase):
    def test_a_bucket_is_versioned_before_it_is_locked(self):
        self.put("a")
        with self.refused(404, "ObjectLockConfigurationNotFoundError"):
            self.s3.get_object_lock_configuration()
        with self.refused(409, "InvalidBucketState"):
            self.s3.put_object_lock_configuration(ObjectLockConfiguration=ENABLED)
        with self.refused(409, "BucketAlreadyOwnedByYou"):
            self.s3.create_bucket(ObjectLockEnabledForBucket=True)
        for call, options in [(self.s3.get_object_retention, {}),
                              (self.s3.put_object_legal_hold, {"LegalHold": {"Status": "ON"}}),
                              (self.s3.put_object, {"ObjectLockLegalHoldStatus": "ON"})]:
            with self.refused(400, "InvalidRequest"):
                call(Key="a", **options)
        self.s3.put_bucket_versioning(VersioningConfiguration={"Status": "Enabled"})
        self.s3.put_object_lock_configuration(ObjectLockConfiguration=ENABLED)
        self.other.put_object_legal_hold(Key="a", LegalHold={"Status": "ON"})
        self.put("a")
        with self.refused(403, "AccessDenied"):
            self.s3.delete_object(Key="a", VersionId="null")
        self.s3.put_object_legal_hold(Key="a", VersionId="null", LegalHold={"Status": "OFF"})
