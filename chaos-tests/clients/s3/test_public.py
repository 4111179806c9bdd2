"""Reads a public prefix without credentials, through another node than the one that opened it."""

import json
import os
from urllib.request import urlopen

from botocore import UNSIGNED
from bucket_case import BucketCase, InBucket, connect


class PublicReading(BucketCase):
    def test_a_policy_opens_a_prefix_until_it_is_deleted(self):
        endpoint = os.environ["OTHER_ENDPOINT"]
        stranger = InBucket(connect(endpoint, signature_version=UNSIGNED), self.bucket)
        arn = f"arn:aws:s3:::{self.bucket}"
        allow = {"Effect": "Allow", "Principal": {"AWS": "*"}}
        policy = json.dumps({"Version": "2012-10-17", "Statement": [
            {**allow, "Action": "s3:GetObject", "Resource": f"{arn}/pub/*"},
            {**allow, "Action": "s3:ListBucket", "Resource": arn,
             "Condition": {"StringLike": {"s3:prefix": "pub/*"}}},
        ]})
        self.s3.put_bucket_policy(Policy=policy)
        self.put("secret")
        self.s3.put_object(Key="pub/a", Body="open", ACL="public-read")
        with self.refused(501, "NotImplemented"):
            self.s3.put_bucket_policy(Policy=policy.replace("GetObject", "PutObject"))
        self.assertEqual(self.other.get_bucket_policy()["Policy"], policy)
        self.assertTrue(self.other.get_bucket_policy_status()["PolicyStatus"]["IsPublic"])
        self.assertEqual(stranger.list_objects_v2(Prefix="pub/")["KeyCount"], 1)
        with urlopen(f"{endpoint}/{self.bucket}/pub/a") as answer:
            self.assertEqual(answer.read(), b"open")
        with self.refused(403, "AccessDenied"):
            stranger.get_object(Key="secret")
        self.s3.delete_bucket_policy()
        with self.refused(403, "AccessDenied"):
            stranger.get_object(Key="pub/a")
