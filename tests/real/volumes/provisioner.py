"""The scenarios of provisioner.sh. usage: provisioner.py MOUNT NODE_PID"""
import copy
import errno
import os
import signal
import subprocess
import sys
from pathlib import Path

from fake_kubectl import kubernetes

QFS, MOUNT, NODE = os.environ["QFS"], Path(sys.argv[1]), int(sys.argv[2])
MIB = 1 << 20


def start(top, *options):
    return subprocess.Popen([QFS, "provisioner", top, "--once", *options])


def serve(top, *options, code=0):
    assert start(top, *options).wait() == code


def current(key):
    with kubernetes() as state:
        return state[key]


def add_claim(name, size="1Mi", provisioner="quorumfs/volumes", **spec):
    metadata = {"name": name, "uid": name, "namespace": "shop",
                "annotations": {"volume.kubernetes.io/storage-provisioner": provisioner}}
    spec = {"accessModes": ["ReadWriteMany"], "storageClassName": "quorumfs",
            "resources": {"requests": {"storage": size}}, **spec}
    with kubernetes() as state:
        state["pvc"][name] = {"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def add_class(name, **settings):
    with kubernetes() as state:
        state["sc"][name] = {**state["sc"]["quorumfs"], "metadata": {"name": name}, **settings}


def resize(name, size):
    with kubernetes() as state:
        state["pvc"][name]["spec"]["resources"]["requests"]["storage"] = size


def delete_claims():
    with kubernetes() as state:
        state["pvc"].clear()


def quota(path):
    numbers = os.statvfs(path)
    return numbers.f_blocks * numbers.f_frsize


def events(name, text):
    return sum(event["involvedObject"]["name"] == name and text in event["message"]
               for event in current("event").values())


def live_and_die(top, name, run):
    volume = top / f"pvc-{name}"
    add_claim(name)
    run()
    assert current("pv")[volume.name]["spec"]["local"] == {"path": str(volume)}
    assert (quota(volume), volume.stat().st_mode & 0o777, top.stat().st_mode & 0o777) == (MIB, 0o777, 0o700)
    try:
        (volume / "file").write_bytes(bytes(2 * MIB))
        raise AssertionError("the quota was exceeded")
    except OSError as error:
        assert error.errno == errno.EDQUOT
    resize(name, "3Mi")
    run()
    assert current("pvc")[name]["status"]["capacity"] == current("pv")[volume.name]["spec"]["capacity"]
    assert current("pvc")[name]["status"]["capacity"] == {"storage": "3Mi"} and quota(volume) == 3 * MIB
    (volume / "file").write_text(name)
    delete_claims()
    run()
    removed, = top.glob(f".removed/{volume.name}.*")
    assert (removed / "file").read_text() == name and not volume.exists() and not current("pv")
    assert os.getxattr(removed, "trusted.quorumfs.claim").decode() == f"bound shop/{name}"


def kill_at(top, call):
    with kubernetes() as state:
        state["calls_until_kill"] = call
    serve(top, code=-signal.SIGKILL)


def killed_at_each_step(top):
    def run():
        kill_at(top, call)
        serve(top)

    for call in range(2, 6):
        live_and_die(top, f"killed{call}", run)


def several_at_once(top):
    def run():
        assert [process.wait() for process in [start(top) for _ in range(3)]] == [0, 0, 0]

    live_and_die(top, "shared", run)
    assert not current("event")


def claim_deleted_halfway(top):
    for name in ("unused", "used"):
        add_claim(name)
    kill_at(top, 2)
    assert quota(top / "pvc-unused") == MIB
    (top / "pvc-used/file").touch()
    delete_claims()
    serve(top)
    assert os.listdir(top) == ["pvc-used"]


def retained(top):
    add_class("keep", reclaimPolicy="Retain", parameters={"mode": "0770", "gid": "7"}, mountOptions=["noexec"],
              allowedTopologies=[{"matchLabelExpressions": [{"key": "rack", "values": ["a"]}]}])
    add_claim("kept", storageClassName="keep")
    add_claim("rescued")
    serve(top)
    spec = current("pv")["pvc-kept"]["spec"]
    assert spec["mountOptions"] == ["noexec"] and (top / "pvc-kept").stat().st_gid == 7
    assert spec["nodeAffinity"]["required"]["nodeSelectorTerms"] == [
        {"matchExpressions": [{"key": "rack", "operator": "In", "values": ["a"]}]}]
    delete_claims()
    with kubernetes() as state:
        rescued = copy.deepcopy(state["pv"]["pvc-rescued"])
        rescued["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
        rescued["metadata"]["resourceVersion"] = "2"
        state["after_list"] = {"pvc-rescued": rescued}
    serve(top)
    with kubernetes() as state:
        assert len(state["pv"]) == 2
        state["pv"].clear()
    serve(top)
    assert sorted(os.listdir(top)) == ["pvc-kept", "pvc-rescued"]


def volumes_of_others(top):
    for name in ("replaced", "unannotated", "elsewhere", "aliased"):
        add_claim(name)
    serve(top)
    (top / "pvc-replaced").rename(top / "moved")
    serve(top, code=1)
    assert events("replaced", "is missing")
    for name in ("pvc-replaced", "pvc-taken"):
        subprocess.check_call([QFS, "volume", "create", top / name])
    delete_claims()
    with kubernetes() as state:
        del state["pv"]["pvc-unannotated"]["metadata"]["annotations"]
        state["pv"]["pvc-elsewhere"]["spec"]["local"]["path"] = f"{top}/pvc-aliased/part"
    add_claim("taken")
    add_claim("foreign", provisioner="other")
    add_claim("static", volumeName="manual")
    before = os.listdir(top), current("pv")
    serve(top, code=1)
    assert (os.listdir(top), current("pv")) == before
    assert events("taken", "did not create") and events("pvc-replaced", "did not create")
    assert events("pvc-aliased", "another PersistentVolume")


def restored_as_advised(top):
    volume = top / "pvc-lost"
    add_claim("lost")
    serve(top)
    (volume / "file").write_text("saved")
    subprocess.check_call([QFS, "snapshot", "create"], cwd=MOUNT)
    (volume / "file").unlink()
    subprocess.check_call([QFS, "volume", "delete", volume])
    serve(top, code=1)
    event, = current("event").values()
    advice = event["message"].split("`")[1].split()
    subprocess.check_call([QFS, *advice[1:], volume])
    serve(top)
    assert ((volume / "file").read_text(), quota(volume)) == ("saved", MIB)


def refusals(top):
    add_class("typo", parameters={"snapshot": "false"})
    reasons = {"block": {"volumeMode": "Block"}, "dataSource": {"dataSource": {"name": "old"}},
               "selector": {"selector": {"matchLabels": {"a": "b"}}}, "4Ei": {"size": "7Ei"},
               "unknown": {"storageClassName": "typo"}, "missing": {"storageClassName": "deleted"}}
    for word, spec in reasons.items():
        add_claim(word, **spec)
    add_claim("good")
    for _ in range(2):
        serve(top, code=1)
    assert all(events(word, word) == 1 for word in reasons) and os.listdir(top) == ["pvc-good"]


def directory_in_snapshot(_top):
    subprocess.check_call([QFS, "snapshot", "create", "kept"], cwd=MOUNT)
    add_claim("new")
    serve(MOUNT / ".snapshots/kept/claims", code=1)
    assert events("new", "read-only") and ".snapshots" not in os.listdir(MOUNT)


def directory_in_volume(top):
    subprocess.check_call([QFS, "volume", "create", top])
    add_claim("new")
    serve(top / "claims", code=1)
    assert events("new", "do not nest") and not os.listdir(top)


def with_tls(_top):
    machine = Path("machine").absolute()
    top = machine / "mnt/claims"
    subprocess.check_call([QFS, "init", "--dir", machine, "--address", "127.0.0.1"])
    add_claim("secure")
    (machine / "tls").rename("identities")
    (machine / "tls").mkdir()
    (machine / "tls/admin.pem").write_text("damaged")
    serve(top, code=1)
    assert events("secure", "identity") and not events("secure", "not mounted")
    serve(top, "--identity", "identities/mount.pem", code=1)
    assert events("secure", "role admin") and not top.exists()
    (machine / "tls/admin.pem").unlink()
    Path("identities").rename(machine / "tls")
    live_and_die(top, "secure", lambda: serve(top))


def outages(top):
    add_claim("old")
    serve(top)
    delete_claims()
    add_claim("new")
    bare = Path("bare").absolute()
    serve(bare, code=1)
    assert events("new", "not mounted") and not bare.exists()
    os.kill(NODE, signal.SIGSTOP)
    serve(top, "--timeout", "500ms", code=1)
    os.kill(NODE, signal.SIGCONT)
    assert events("new", "answer") and list(current("pv")) == ["pvc-old"]
    serve(top)
    assert list(current("pv")) == ["pvc-new"]


def configuration(top):
    k3s = Path("/etc/rancher/k3s/k3s.yaml")
    k3s.parent.mkdir(parents=True, exist_ok=True)
    k3s.touch()
    serve(top)
    assert current("kubeconfig") == str(k3s)
    serve(top, "--kubeconfig", os.devnull)
    assert current("kubeconfig") == os.devnull


for scenario in (killed_at_each_step, several_at_once, claim_deleted_halfway, retained, volumes_of_others, refusals,
                 restored_as_advised, directory_in_snapshot, directory_in_volume, with_tls, outages, configuration):
    print("---", scenario.__name__, flush=True)
    Path("kubernetes.json").write_text("")
    serve(MOUNT / scenario.__name__)
    scenario(MOUNT / scenario.__name__)
