# Enters a new folder that has `up`, a tree with awkward names and one file of two parts.
set -eux
cd "$(mktemp -d -p .)"
mkdir -p up/a/deep
for name in a-b a/b a0 'a/deep/50% + more?.txt' 'Größe 12:30.' 'x&y=z'; do
    echo "$name" > "up/$name"
done
: > up/empty
head -c 9000000 /dev/urandom > up/large
find up -type f -exec touch -d 2020-01-02 {} +
