"""A trace whose nodes are not numbered from 0, and every key that refers to a host."""

from roamcast import topologies

NODES = (1, 2, 5)  # whose ids are 0, 1 and 2
PLACES = {  # everywhere that a scenario names a host
    "workload.publish[0].hosts[0]": "[[workload.publish]]\nhosts = [{}]\nevent = {{ a = 1 }}\n",
    "workload.subscribe[0].hosts[0]": "[[workload.subscribe]]\nhosts = [{}]\nfilter = 'a exists'\n",
    "workload.roam[0]": "[workload]\nroam = [{}]\n",
    "faults[0].host": '[[faults]]\nat = 1\nhost = {}\naction = "crash"\n',
    "faults[0].link[0]": '[[faults]]\nat = 1\nlink = [{}, "5"]\naction = "cut"\n',
    "faults[0].link[1]": '[[faults]]\nat = 1\nlink = ["5", {}]\naction = "cut"\n',
    "radio.links[0].from": '[[radio.links]]\nfrom = {}\nto = "5"\nloss = 1\n',
    "radio.links[0].to": '[[radio.links]]\nfrom = "5"\nto = {}\nloss = 1\n',
    "hosts.1": '[hosts.{}]\ncommand = ["true"]\n',
}


def scenario(tmp_path, tail: str, setting: str = "", nodes=NODES) -> topologies.Scenario:
    (tmp_path / "cars.ns_movements").write_text("".join(f"$node_({node}) set X_ {50 * node}\n" for node in nodes))
    path = tmp_path / "cars.toml"
    hosts_ = f"[hosts]\n{setting}\n" if setting else ""
    path.write_text(f'[run]\nduration = 60\nworld = "netns"\n{hosts_}[mobility]\ntrace = "cars.ns_movements"\n{tail}')
    return topologies.load(path)
