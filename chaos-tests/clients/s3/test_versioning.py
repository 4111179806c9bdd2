"""Versioned buckets: ids, delete markers, promotion and listings."""

from botocore.exceptions import ClientError
from bucket_case import BucketCase

ALL = "[DeleteMarkers, Versions][].{Key: Key, VersionId: VersionId}"


class Versioning(BucketCase):
    def setUp(self):
        super().setUp()
        self.put("old", "old")
        self.s3.put_bucket_versioning(VersioningConfiguration={"Status": "Enabled"})

    def tearDown(self):
        if everything := self.pages("list_object_versions", ALL):
            with self.refused(409, "BucketNotEmpty"):
                self.s3.delete_bucket()
            self.assertNotIn("Errors", self.s3.delete_objects(Delete={"Objects": everything}))
        self.s3.delete_bucket()

    def write(self, key, body="", **options):
        return self.s3.put_object(Key=key, Body=body, **options)["VersionId"]

    def ids(self, kind="Versions", **options):
        return self.pages("list_object_versions", f"{kind}[].VersionId", size=1, **options)

    def test_other_settings_are_refused(self):
        for sent, status, code in [
            ({"Status": "Enabled", "MFADelete": "Enabled"}, 501, "NotImplemented"),
            ({"Status": "on"}, 400, "MalformedXML"),
        ]:
            with self.refused(status, code):
                self.s3.put_bucket_versioning(VersioningConfiguration=sent)
        self.assertHas(self.other.get_bucket_versioning(), Status="Enabled")

    def test_a_suspended_bucket_replaces_null(self):
        kept = self.write("old", "kept")
        self.s3.put_bucket_versioning(VersioningConfiguration={"Status": "Suspended"})
        self.assertHas(self.other.get_bucket_versioning(), Status="Suspended")
        self.assertNotIn("VersionId", self.s3.put_object(Key="old", Body="new"))
        self.assertEqual(self.ids(), ["null", kept])
        self.assertHas(self.s3.delete_object(Key="old"), VersionId="null", DeleteMarker=True)
        self.assertEqual(self.ids(), [kept])

    def test_an_earlier_object_is_null(self):
        before = self.s3.head_object(Key="old")
        new = self.write("old", "new")
        self.assertEqual(self.ids(), [new, "null"])
        self.assertEqual(self.read("old", VersionId="null"), b"old")
        self.assertHas(self.s3.delete_object(Key="old", VersionId=new), VersionId=new)
        self.assertHas(self.s3.head_object(Key="old"), VersionId="null", ETag=before["ETag"])
        with self.refused(404, "NoSuchVersion"):
            self.read("old", VersionId=new)

    def test_markers(self):
        marker = self.s3.delete_object(Key="old")["VersionId"]
        for named, status in [({}, 404), ({"VersionId": marker}, 405)]:
            for call in [self.s3.get_object, self.s3.head_object, self.s3.delete_object_tagging]:
                with self.assertRaises(ClientError) as caught:
                    call(Key="old", **named)
                answer = caught.exception.response["ResponseMetadata"]
                self.assertEqual(answer["HTTPStatusCode"], status)
                self.assertEqual(answer["HTTPHeaders"]["x-amz-delete-marker"], "true")
        with self.refused(400, "InvalidRequest"):
            self.s3.copy_object(Key="copy", CopySource=f"{self.bucket}/old?versionId={marker}")
        [absent] = self.s3.delete_objects(Delete={"Objects": [{"Key": "x/y"}]})["Deleted"]
        self.assertEqual(self.ids("DeleteMarkers"), [marker, absent["DeleteMarkerVersionId"]])
        self.assertEqual(self.keys(), [])
        self.assertHas(self.s3.delete_object(Key="old", VersionId=marker), DeleteMarker=True)
        self.assertEqual(self.read("old"), b"old")

    def test_every_answer_names_its_version(self):
        upload = dict(Key="k", UploadId=self.s3.create_multipart_upload(Key="k")["UploadId"])
        part = self.s3.upload_part(PartNumber=1, Body="0123456789" * 9000, **upload)
        upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        first = self.s3.complete_multipart_upload(**upload)["VersionId"]
        tags = {"TagSet": [{"Key": "a", "Value": "b"}]}
        self.assertHas(self.s3.put_object_tagging(Key="k", Tagging=tags), VersionId=first)
        self.write("k")
        self.assertHas(self.s3.complete_multipart_upload(**upload), VersionId=first)
        self.s3.delete_object(Key="k")
        named = dict(Key="k", VersionId=first)
        self.assertEqual(self.read("k", VersionId=first, Range="bytes=-3"), b"789")
        self.assertHas(self.s3.get_object_tagging(**named), VersionId=first, **tags)
        self.assertHas(self.s3.get_object_attributes(ObjectAttributes=["ObjectSize"], **named),
                       VersionId=first, ObjectSize=90000)
        copy = self.s3.copy_object(Key="k", CopySource=dict(Bucket=self.bucket, **named))
        self.assertHas(copy, CopySourceVersionId=first, VersionId=self.ids(Prefix="k")[0])
        with self.refused(412, "PreconditionFailed"):
            self.s3.delete_object(IfMatch="other", **named)

    def test_folders(self):
        first = self.write("a/", Metadata={"n": "1"})
        second = self.write("a/")
        self.s3.put_object_tagging(Key="a/", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        self.assertEqual(self.ids(Prefix="a"), [second, first])
        self.put("a/b", "x/y/z")
        markers = {key: self.s3.delete_object(Key=key) for key in ["a/", "a/b", "x/y/z"]}
        self.write("a")
        self.assertHas(self.s3.head_object(Key="a/", VersionId=first), Metadata={"n": "1"})
        with self.refused(400, "InvalidArgument"):
            self.s3.delete_object(Key="a/b", VersionId=markers["a/b"]["VersionId"])

    def test_deleting_each_page_misses_nothing(self):
        self.put(*["d/k"] * 5)
        after = {}
        for _ in range(3):
            page = self.s3.list_object_versions(MaxKeys=2, **after)
            for listed in page["Versions"]:
                self.s3.delete_object(Key=listed["Key"], VersionId=listed["VersionId"])
            after = {name: page.get(f"Next{name}") for name in ["KeyMarker", "VersionIdMarker"]}
        self.assertEqual(self.ids(), [])
