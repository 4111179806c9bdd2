"""Uploads in parts."""

import hashlib
import random
import zlib
from base64 import b64encode

from bucket_case import BucketCase

LARGE = random.Random(1).randbytes(5 << 20)


class Multipart(BucketCase):
    def begin(self, key, **options):
        opened = self.s3.create_multipart_upload(Key=key, **options)
        return {"Key": key, "UploadId": opened["UploadId"]}

    def part(self, upload, number, body):
        stored = self.other.upload_part(PartNumber=number, Body=body, **upload)
        return {"PartNumber": number, "ETag": stored["ETag"]}

    def complete(self, upload, parts, **options):
        return self.s3.complete_multipart_upload(
            MultipartUpload={"Parts": parts}, **upload, **options)

    def test_a_refused_completion_keeps_the_parts(self):
        self.put("a")
        upload = self.begin("a", Metadata={"m": "1"}, ChecksumAlgorithm="CRC32",
                            ChecksumType="FULL_OBJECT")
        last, unused, replaced, first = [
            self.part(upload, *part) for part in [(10, b"end"), (11, b""), (2, b"x"), (2, LARGE)]]
        self.assertEqual(self.pages("list_parts", "Parts[].PartNumber", 1, **upload), [2, 10, 11])
        for code, parts in [("MalformedXML", []), ("InvalidPartOrder", [last, first]),
                            ("InvalidPart", [replaced]), ("EntityTooSmall", [last, unused])]:
            with self.refused(400, code):
                self.complete(upload, parts)
        with self.refused(400, "BadDigest"):
            self.complete(upload, [first, last], ChecksumCRC32="AAAAAA==")
        with self.refused(412, "PreconditionFailed"):
            self.complete(upload, [first, last], IfNoneMatch="*")
        crc = b64encode(zlib.crc32(LARGE + b"end").to_bytes(4, "big")).decode()
        md5 = hashlib.md5(hashlib.md5(LARGE).digest() + hashlib.md5(b"end").digest()).hexdigest()
        for _ in range(2):
            done = self.complete(upload, [first, last], ChecksumCRC32=crc)
            self.assertHas(done, ETag=f'"{md5}-2"', ChecksumCRC32=crc, ChecksumType="FULL_OBJECT")
        self.assertTrue(self.read("a") == LARGE + b"end")
        self.assertEqual(self.read("a", PartNumber=2), b"end")
        self.assertHas(self.s3.head_object(Key="a", PartNumber=1),
                       PartsCount=2, ContentLength=len(LARGE), Metadata={"m": "1"})
        found = self.s3.get_object_attributes(
            Key="a", ObjectAttributes=["ETag", "ObjectParts"], PartNumberMarker=1)
        self.assertHas(found, ETag=f"{md5}-2", ObjectSize=None)
        self.assertHas(found["ObjectParts"]["Parts"][0], PartNumber=2, Size=3)
        with self.refused(404, "NoSuchUpload"):
            self.s3.abort_multipart_upload(**upload)

    def test_a_copied_part_gets_a_composite_checksum(self):
        self.put("source")
        upload = self.begin("a", ChecksumAlgorithm="SHA256")
        copy = dict(PartNumber=1, CopySource=f"{self.bucket}/source", **upload)
        with self.refused(400, "InvalidArgument"):
            self.s3.upload_part_copy(CopySourceRange="bytes=1-", **copy)
        part = self.s3.upload_part_copy(CopySourceRange="bytes=1-3", **copy)["CopyPartResult"]
        del part["LastModified"]
        digest = b64encode(hashlib.sha256(hashlib.sha256(b"our").digest()).digest()).decode()
        done = self.complete(upload, [{"PartNumber": 1, **part}])
        self.assertHas(done, ChecksumSHA256=f"{digest}-1", ChecksumType="COMPOSITE")
        self.s3.copy_object(Key="b", CopySource=f"{self.bucket}/a")
        self.assertEqual(self.read("b"), b"our")

    def test_uploads_are_listed_until_they_end(self):
        uploads = [self.begin(key) for key in ["a", "a", "b/c"]]
        listing = "list_multipart_uploads", "Uploads[].{Key: Key, UploadId: UploadId}", 1
        self.assertEqual(self.pages(*listing), uploads)
        self.assertHas(self.s3.list_multipart_uploads(Delimiter="/"),
                       CommonPrefixes=[{"Prefix": "b/"}])
        self.s3.abort_multipart_upload(**uploads[0])
        for ended in [uploads[0], {**uploads[1], "Key": "other"}]:
            with self.refused(404, "NoSuchUpload"):
                self.part(ended, 1, b"x")
        self.complete(uploads[1], [self.part(uploads[1], 1, b"")])
        self.assertEqual((self.pages(*listing), self.read("a")), (uploads[2:], b""))
