// Connects RocksDB's encrypted file system to the cipher in ../rocks_env.rs.

#include <cstdint>
#include <memory>

#include "rocksdb/c.h"
#include "rocksdb/env_encryption.h"

using namespace ROCKSDB_NAMESPACE;

// RocksDB keeps this layout private, in db/c.cc. That is why librocksdb-sys is pinned.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

// The same as `Cipher` in Rust.
struct SkepCipher {
  void* key;
  size_t prefix_bytes;
  bool (*new_prefix)(const void* key, char* prefix);
  void* (*open)(const void* key, const char* prefix, bool* wrong_key);
  void (*apply)(const void* stream, uint64_t offset, char* data, size_t length);
  void (*free_stream)(void* stream);
  void (*free_key)(void* key);
};

namespace {

// The keystream of one open file. RocksDB's offsets include the prefix.
class Stream final : public BlockAccessCipherStream {
 public:
  Stream(const SkepCipher& cipher, void* stream)
      : cipher_(cipher), stream_(stream, cipher.free_stream) {}

  Status Encrypt(uint64_t offset, char* data, size_t length) override {
    // A write that follows a failed one would use its counters again.
    if (offset < encrypted_up_to_) {
      return Status::IOError("an encrypted file cannot be overwritten");
    }
    encrypted_up_to_ = offset + length;
    return Decrypt(offset, data, length);
  }

  Status Decrypt(uint64_t offset, char* data, size_t length) override {
    cipher_.apply(stream_.get(), offset - cipher_.prefix_bytes, data, length);
    return Status::OK();
  }

 private:
  // Only the default Encrypt and Decrypt call these.
  size_t BlockSize() override { return 16; }
  void AllocateScratch(std::string&) override {}
  Status EncryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }
  Status DecryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }

  const SkepCipher cipher_;
  const std::unique_ptr<void, void (*)(void*)> stream_;
  uint64_t encrypted_up_to_ = 0;
};

// Writes and reads the prefixes of files.
class Provider final : public EncryptionProvider {
 public:
  explicit Provider(const SkepCipher& cipher)
      : cipher_(cipher), key_(cipher.key, cipher.free_key) {}

  const char* Name() const override { return "Skep"; }

  size_t GetPrefixLength() const override { return cipher_.prefix_bytes; }

  Status CreateNewPrefix(const std::string& name, char* prefix, size_t length) const override {
    if (length != cipher_.prefix_bytes || !cipher_.new_prefix(key_.get(), prefix)) {
      return Status::IOError("cannot draw a salt", name);
    }
    return Status::OK();
  }

  Status AddCipher(const std::string&, const char*, size_t, bool) override {
    return Status::NotSupported();
  }

  Status CreateCipherStream(const std::string& name, const EnvOptions&, Slice& prefix,
                            std::unique_ptr<BlockAccessCipherStream>* result) override {
    if (prefix.size() < cipher_.prefix_bytes) {
      return Status::Corruption("the file is shorter than its encryption prefix", name);
    }
    bool wrong_key = false;
    void* stream = cipher_.open(key_.get(), prefix.data(), &wrong_key);
    if (wrong_key) {
      return Status::InvalidArgument("the file is encrypted with another master key", name);
    }
    if (stream == nullptr) {
      return Status::Corruption("the file's encryption prefix is damaged or missing", name);
    }
    *result = std::make_unique<Stream>(cipher_, stream);
    return Status::OK();
  }

 private:
  const SkepCipher cipher_;
  const std::unique_ptr<void, void (*)(void*)> key_;
};

class SilentLogger final : public Logger {
 public:
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
  size_t GetLogFileSize() const override { return 0; }
};

// RocksDB's encrypted file system, made safe for power cuts and counter mode.
//
// A file with nothing after its prefix counts as empty, whatever the prefix holds. Every database
// has such a file, its unused write-ahead log, which is never synced and so can be torn.
class Files final : public FileSystemWrapper {
 public:
  Files(const std::shared_ptr<FileSystem>& encrypted, size_t prefix_bytes)
      : FileSystemWrapper(encrypted), prefix_bytes_(prefix_bytes) {}

  const char* Name() const override { return "SkepFiles"; }

  IOStatus GetFileSize(const std::string& name, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    uint64_t stored = 0;
    IOStatus status = plain_->GetFileSize(name, options, &stored, debug);
    *size = stored > prefix_bytes_ ? stored - prefix_bytes_ : 0;
    return status;
  }

  // The base class calls GetFileSize for each file.
  IOStatus GetChildrenFileAttributes(const std::string& folder, const IOOptions& options,
                                     std::vector<FileAttributes>* result,
                                     IODebugContext* debug) override {
    return FileSystem::GetChildrenFileAttributes(folder, options, result, debug);
  }

  IOStatus NewSequentialFile(const std::string& name, const FileOptions& options,
                             std::unique_ptr<FSSequentialFile>* result,
                             IODebugContext* debug) override {
    uint64_t size = 0;
    if (!GetFileSize(name, options.io_options, &size, debug).ok() || size > 0) {
      return target()->NewSequentialFile(name, options, result, debug);
    }
    IOStatus status = plain_->NewSequentialFile(name, options, result, debug);
    return status.ok() ? (*result)->Skip(prefix_bytes_) : status;
  }

  // A file may have lost its end, or be an old copy. Writing to it would use counters again.
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions&,
                              std::unique_ptr<FSWritableFile>*, IODebugContext*) override {
    return IOStatus::NotSupported("an encrypted file is written only once", name);
  }

  IOStatus NewRandomRWFile(const std::string& name, const FileOptions&,
                           std::unique_ptr<FSRandomRWFile>*, IODebugContext*) override {
    return IOStatus::NotSupported("an encrypted file is written only once", name);
  }

  // The file LOG would not be encrypted, and can quote the keys of rows.
  IOStatus NewLogger(const std::string&, const IOOptions&, std::shared_ptr<Logger>* result,
                     IODebugContext*) override {
    *result = std::make_shared<SilentLogger>();
    return IOStatus::OK();
  }

 private:
  const std::shared_ptr<FileSystem> plain_ = FileSystem::Default();
  const size_t prefix_bytes_;
};

}  // namespace

extern "C" rocksdb_env_t* skep_encrypted_env(const SkepCipher* cipher) noexcept {
  auto encrypted = NewEncryptedFS(FileSystem::Default(), std::make_shared<Provider>(*cipher));
  // The library allocates the handle. Its known contents confirm the layout.
  rocksdb_env_t* env = rocksdb_create_default_env();
  if (encrypted == nullptr || env->rep != Env::Default() || !env->is_default) {
    rocksdb_env_destroy(env);
    return nullptr;
  }
  env->rep = NewCompositeEnv(std::make_shared<Files>(encrypted, cipher->prefix_bytes)).release();
  env->is_default = false;
  return env;
}
