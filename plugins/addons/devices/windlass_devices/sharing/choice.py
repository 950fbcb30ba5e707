"""The default choice of a device for a share."""

from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo


class FullestDevice:
    """Chooses the device with the least that is enough, which keeps others idle for pods that need a whole one."""

    def choose_device(self, pod: PodInfo, nodes: NodeColumns) -> int | None:
        """See `DeviceChoicePlugin`."""
        share = pod.requirements.device_share
        assert share is not None
        free: list[int] = nodes.free_shares(share.resource)[0].tolist()
        return free.index(min(thousandths for thousandths in free if thousandths >= share.thousandths))
