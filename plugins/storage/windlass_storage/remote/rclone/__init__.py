"""Shares that rclone reaches: S3, SFTP and WebDAV."""
