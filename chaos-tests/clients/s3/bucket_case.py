"""The base of the tests with boto3. Each test has a new bucket, which it must be able to delete."""

import os
import unittest
import uuid
from contextlib import contextmanager
from functools import partial

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT = os.environ["AWS_ENDPOINT_URL"]
ACCESS, SECRET = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]


def connect(endpoint=ENDPOINT, access=ACCESS, secret=SECRET, **options):
    config = Config(retries={"mode": "standard", "max_attempts": 8}, **options)
    return boto3.client("s3", endpoint_url=endpoint, aws_access_key_id=access,
                        aws_secret_access_key=secret, config=config)


CLIENT, OTHER = connect(), connect(os.environ["OTHER_ENDPOINT"])


class InBucket:
    """A client that names one bucket in every call."""

    def __init__(self, client, bucket):
        self.client, self.bucket = client, bucket

    def __getattr__(self, name):
        return partial(getattr(self.client, name), Bucket=self.bucket)


class BucketCase(unittest.TestCase):
    def setUp(self):
        self.bucket = f"test.{uuid.uuid4()}"
        self.s3, self.other = InBucket(CLIENT, self.bucket), InBucket(OTHER, self.bucket)
        self.s3.create_bucket()

    def tearDown(self):
        versions = self.pages("list_object_versions", "Versions[].{Key: Key, VersionId: VersionId}")
        if versions:
            self.assertNotIn("Errors", self.s3.delete_objects(Delete={"Objects": versions}))
        self.s3.delete_bucket()

    def put(self, *keys):
        for key in keys:
            self.s3.put_object(Key=key, Body="" if key.endswith("/") else key)

    def read(self, key, **options):
        return self.other.get_object(Key=key, **options)["Body"].read()

    def pages(self, operation, selection, size=1000, **options):
        pages = OTHER.get_paginator(operation).paginate(
            Bucket=self.bucket, PaginationConfig={"PageSize": size}, **options)
        return [item for item in pages.search(selection) if item is not None]

    def keys(self, **options):
        return self.pages("list_objects_v2", "Contents[].Key", **options)

    def assertHas(self, answer, **fields):
        self.assertEqual({name: answer.get(name) for name in fields}, fields)

    @contextmanager
    def refused(self, status, code):
        with self.assertRaises(ClientError) as caught:
            yield
        answer = caught.exception.response
        found = answer["ResponseMetadata"]["HTTPStatusCode"], answer["Error"]["Code"]
        self.assertEqual(found, (status, code), answer["Error"])
