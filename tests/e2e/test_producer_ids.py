"""No producer ID is used twice."""
import shutil

from waiting import until


def test_restored_metadata(start_cluster, check):
    """Every file is restored, so nothing shows that the node has run since."""
    def new_id():
        with node.conn(60) as client:
            return until(lambda: (got := client.producer_id()[0]) >= 0 and [got], 30)[0]
    node = start_cluster(["rookery"], flat=True)[1]
    assert node.term() == 0
    shutil.copytree(node.data, "backup")
    ids = []
    for _ in range(3):
        shutil.rmtree(node.data)
        shutil.copytree("backup", node.data)
        assert node.start(60)
        ids.append(new_id())
        assert node.term() == 0
    check.equal("each restore has other IDs", len(set(ids)), 3)
