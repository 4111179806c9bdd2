"""Buckets, their listings, and the settings that Skep does not have."""

from bucket_case import CLIENT, BucketCase


class Buckets(BucketCase):
    def test_creation_and_deletion(self):
        self.put("key")
        self.s3.create_bucket()
        with self.refused(409, "BucketNotEmpty"):
            self.s3.delete_bucket()
        with self.refused(403, "AccessDenied"):
            CLIENT.delete_bucket(Bucket="personal-files")
        for name in ["ab", "Upper", "a_b", "a..b", "a.-b", "end-", "10.0.0.1", "x" * 64]:
            with self.subTest(name), self.refused(400, "InvalidBucketName"):
                CLIENT.create_bucket(Bucket=name)
        for name in ["dav", "metrics", "9" * 63]:
            region = {"LocationConstraint": "eu"}
            CLIENT.create_bucket(Bucket=name, CreateBucketConfiguration=region)
            self.assertHas(CLIENT.get_bucket_location(Bucket=name), **region)
            [listed] = CLIENT.list_buckets(BucketRegion="eu")["Buckets"]
            self.assertHas(listed, Name=name, BucketRegion="eu")
            CLIENT.delete_bucket(Bucket=name)
            with self.refused(404, "NoSuchBucket"):
                CLIENT.put_object(Bucket=name, Key="key")
        pages = CLIENT.get_paginator("list_buckets").paginate(PaginationConfig={"PageSize": 1})
        self.assertLess({self.bucket, "common-files"}, set(pages.search("Buckets[].Name")))

    def test_an_expected_owner_is_compared(self):
        with self.refused(403, "AccessDenied"):
            self.s3.put_object(Key="a", ExpectedBucketOwner="other")
        self.assertEqual(self.keys(ExpectedBucketOwner=CLIENT.list_buckets()["Owner"]["ID"]), [])

    def test_listings(self):
        keys = ["a+ b/c", "a-b", "a/b", "a/c/d", "a0", "b"]
        self.put(*keys)
        both = "[Contents[].Key, CommonPrefixes[].Prefix][]"
        for options, expected in [
            ({"Delimiter": "", "Prefix": ""}, keys),
            ({"Delimiter": "/"}, ["a+ b/", "a-b", "a/", "a0", "b"]),
            ({"Delimiter": "/", "Prefix": "a/"}, ["a/b", "a/c/"]),
            ({"Delimiter": "a"}, ["a", "b"]),
            ({"Prefix": "/"}, []),
        ]:
            for operation in ["list_objects", "list_objects_v2"]:
                self.assertEqual(self.pages(operation, both, size=1, **options), expected)
        self.assertEqual(self.keys(StartAfter="a/bb", size=2), keys[3:])
        self.assertHas(self.s3.list_objects(Delimiter=""),
                       Prefix="", Marker="", Delimiter=None, MaxKeys=1000, NextMarker=None)
        odd = dict(Prefix="\n", Marker="\n", Delimiter="\n")
        self.assertHas(self.s3.list_objects(**odd), **odd)
        self.assertHas(self.s3.list_objects_v2(MaxKeys=0, ContinuationToken=""),
                       IsTruncated=False, KeyCount=0, ContinuationToken="")
        for wrong in [{"MaxKeys": -1}, {"MaxKeys": 1 << 31}, {"ContinuationToken": "?"},
                      {"EncodingType": "x"}]:
            with self.refused(400, "InvalidArgument"):
                self.s3.list_objects_v2(**wrong)

    def test_asking_for_what_is_already_so_or_for_less(self):
        for setting in ["policy", "lifecycle", "encryption", "cors", "tagging", "website"]:
            getattr(self.s3, f"delete_bucket_{setting}")()
        self.s3.put_bucket_notification_configuration(NotificationConfiguration={})
        self.s3.put_public_access_block(PublicAccessBlockConfiguration={"BlockPublicAcls": False})
        stored = self.s3.put_object(Key="a", StorageClass="REDUCED_REDUNDANCY")
        self.assertNotIn("ServerSideEncryption", stored)

    def test_what_is_left_out_is_refused(self):
        self.s3.put_object(Key="a", ACL="private")
        self.assertNotIn("Status", self.s3.get_bucket_versioning())
        acl = self.s3.get_object_acl(Key="a")
        self.assertHas(acl["Grants"][0]["Grantee"], Type="CanonicalUser", **acl["Owner"])
        self.s3.put_bucket_acl(AccessControlPolicy={it: acl[it] for it in ["Grants", "Owner"]})
        with self.refused(404, "NoSuchBucketPolicy"):
            self.s3.get_bucket_policy()
        for call, options in [
            (self.s3.put_object, {"Key": "a", "ACL": "public-read"}),
            (self.s3.put_object, {"Key": "a", "ServerSideEncryption": "AES256"}),
        ]:
            with self.refused(501, "NotImplemented"):
                call(**options)
