"""What the default roles let a tenant do with backups."""

import pytest

from tests.support.backup_cluster import backup_manifest, manifest
from windlass.errors import ForbiddenError, InvalidError
from windlass_backups import names

RBAC = "rbac.authorization.k8s.io"
API = f"/apis/{names.BACKUPS.api_version}"
OWN = f"{API}/namespaces/default"


def bind(backups, user, role, kind="ClusterRole"):
    fields = {"roleRef": {"apiGroup": RBAC, "kind": kind, "name": role}, "subjects": [{"kind": "User", "name": user}]}
    backups.apply(manifest("RoleBinding", user, "default", f"{RBAC}/v1", **fields))

    def request(method, path, body=None):
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Impersonate-User": user, "Content-Type": content_type}
        return backups.run(lambda client: client.raw(method, path, body=body, headers=headers))

    return request


def test_tenant_requests_backups_and_controls_nothing_else(backups, monkeypatch):
    monkeypatch.setattr("windlass_backups.admission.MAX_OPEN_REQUESTS", 2)
    editor, viewer = bind(backups, "editor", "edit"), bind(backups, "viewer", "view")
    backups.add_repository(namespaceSelector={"matchLabels": {"backups": "yes"}})
    with pytest.raises(ForbiddenError, match="may use no such BackupRepository"):
        editor("POST", f"{OWN}/volumebackups", backup_manifest("first"))
    backups.patch("namespaces", "default", {"metadata": {"labels": {"backups": "yes"}}})

    forged = {"status": {"phase": "Succeeded", "snapshotID": "0" * 64}}
    editor("POST", f"{OWN}/volumebackups", backup_manifest("first") | forged)
    backups.status("volumebackups", "first", reason="ClaimNotFound")
    editor("PATCH", f"{OWN}/volumebackups/first", forged)
    assert "snapshotID" not in backups.get("volumebackups", "first")["status"]
    with pytest.raises(InvalidError, match="immutable"):
        editor("PATCH", f"{OWN}/volumebackups/first", {"spec": {"claimName": "other"}})
    for plural in ("volumebackups", "volumerestores", "volumemoves"):
        assert viewer("GET", f"{OWN}/{plural}").status == 200

    denied = [
        (viewer, "POST", f"{OWN}/volumebackups", backup_manifest("second")),
        (editor, "PATCH", f"{OWN}/volumebackups/first/status", forged),
        (editor, "PATCH", f"{OWN}/volumebackups/first", {"metadata": {"labels": {names.SCHEDULED: "main"}}}),
        (editor, "POST", f"{OWN}/volumebackups", backup_manifest("second", annotations={names.IMPORTED: "0" * 64})),
        (editor, "POST", f"{OWN}/volumerestores", {}),
        (editor, "GET", f"{API}/namespaces/kube-system/volumebackups"),
        (editor, "GET", f"{API}/backuprepositories"),
        (editor, "GET", "/api/v1/namespaces/kube-system/secrets/backup-nodes-main"),
    ]
    for user, *arguments in denied:
        with pytest.raises(ForbiddenError):
            user(*arguments)
    editor("POST", f"{OWN}/volumebackups", backup_manifest("second"))
    with pytest.raises(ForbiddenError, match="2 unfinished or failed"):
        editor("POST", f"{OWN}/volumebackups", backup_manifest("third"))


def test_commands_of_a_running_pod_need_the_permission_to_exec(backups):
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["patch"]}]
    backups.apply(manifest("Role", "labeler", "default", f"{RBAC}/v1", rules=rules))
    labeler, editor = bind(backups, "labeler", "labeler", "Role"), bind(backups, "editor", "edit")
    backups.add_pod("db", "data")
    path, command = "/api/v1/namespaces/default/pods/db", {"metadata": {"annotations": {names.BEFORE_COMMAND: "sync"}}}
    with pytest.raises(ForbiddenError, match="pods/exec"):
        labeler("PATCH", path, command)
    editor("PATCH", path, command)
    assert labeler("PATCH", path, {"metadata": {"labels": {"a": "b"}}}).status == 200
