"""Lifecycle rules, as an SDK sends and reads them."""

from datetime import UTC, datetime

from bucket_case import BucketCase


class Lifecycle(BucketCase):
    def set_rules(self, *rules):
        self.s3.put_bucket_lifecycle_configuration(LifecycleConfiguration={"Rules": list(rules)})

    def test_rules_come_back_as_they_were_sent(self):
        both = {"Prefix": "b/", "Tags": [{"Key": "k", "Value": "v"}], "ObjectSizeLessThan": 9}
        rules = [
            {"ID": "old", "Status": "Disabled", "Prefix": "a/",
             "Expiration": {"Date": datetime(2090, 1, 1, tzinfo=UTC)}},
            {"ID": "and", "Status": "Enabled", "Filter": {"And": both},
             "NoncurrentVersionExpiration": {"NoncurrentDays": 2, "NewerNoncurrentVersions": 3}},
            {"ID": "all", "Status": "Enabled", "Filter": {},
             "Expiration": {"ExpiredObjectDeleteMarker": True}},
        ]
        self.set_rules(*rules)
        with self.refused(501, "NotImplemented"):
            self.set_rules({**rules[0], "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]})
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration()["Rules"], rules)
        self.s3.delete_bucket_lifecycle()
        with self.refused(404, "NoSuchLifecycleConfiguration"):
            self.s3.get_bucket_lifecycle_configuration()

    def test_reads_and_writes_announce_the_expiry(self):
        self.set_rules({"ID": "soon", "Status": "Enabled", "Filter": {"Prefix": "tmp/"},
                        "Expiration": {"Days": 1},
                        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})
        self.assertNotIn("Expiration", self.s3.put_object(Key="kept"))
        opened = self.s3.create_multipart_upload(Key="tmp/parts")
        upload = {"Key": "tmp/parts", "UploadId": opened["UploadId"]}
        etag = self.s3.upload_part(PartNumber=1, Body=b"x", **upload)["ETag"]
        for answer in [opened, self.s3.list_parts(**upload)]:
            self.assertHas(answer, AbortRuleId="soon")
        parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
        for answer in [
            self.s3.put_object(Key="tmp/a"),
            self.s3.head_object(Key="tmp/a"),
            self.s3.copy_object(Key="tmp/b", CopySource=f"{self.bucket}/kept"),
            self.s3.complete_multipart_upload(MultipartUpload=parts, **upload),
        ]:
            self.assertRegex(answer["Expiration"], '^expiry-date=".+00:00:00 GMT", rule-id="soon"$')
