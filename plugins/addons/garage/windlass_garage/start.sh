set -eu
umask 077
chmod 700 /data

# With `metadata_fsync`, Garage still acknowledges a commit before it is on the disk. It never syncs its key and its
# layout. New files inherit this attribute, with which each write returns only once it is on the disk.
chattr +S /data || true
if ! lsattr -d /data | cut -d ' ' -f 1 | grep -q S; then
    echo "The file system has no synchronous updates (chattr +S), so a power failure could lose files. Use ext4 or XFS." >&2
    exit 1
fi

# A power failure during the first start can leave half an identity, which nothing has used yet.
[ -s /data/meta/node_key.pub ] || [ -e /data/meta/cluster_layout ] || rm -f /data/meta/node_key

case $POD_IP in *:*) host="[$POD_IP]" ;; *) host=$POD_IP ;; esac
cat >/data/garage.toml <<END
metadata_dir = "/data/meta"
data_dir = "/data/blocks"
db_engine = "lmdb"
metadata_fsync = true
data_fsync = true
replication_factor = 3
consistency_mode = "consistent"
rpc_bind_addr = "$host:$RPC_PORT"
rpc_public_addr = "$host:$RPC_PORT"
rpc_timeout_msec = ${RPC_TIMEOUT_SECONDS}000
[s3_api]
api_bind_addr = "$host:$S3_PORT"
s3_region = "$REGION"
[admin]
api_bind_addr = "$host:$ADMIN_PORT"
END

GARAGE_ADMIN_TOKEN=$(printf %s "$POD_UID $POD_IP $GARAGE_RPC_SECRET" | sha256sum | cut -d ' ' -f 1)
export GARAGE_ADMIN_TOKEN
exec garage server
