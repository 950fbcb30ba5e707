"""The ZooKeeper ensemble that Windlass runs for `--store zookeeper`: one member on each control plane.

- **The roster is the desired state.** It is a znode that names the machines. ZooKeeper's dynamic configuration is the
  actual state, and `plan` derives each next one. A command edits the roster and then applies the plan. The leader's
  keeper applies it too, so an interrupted command is completed.
- **A member counts only once its machine has joined.** Until then it follows the leader without being in the
  configuration, so a join that fails changes no quorum.
- **The ensemble has its own CA.** ZooKeeper sends all its data to any peer whose certificate it trusts, and the
  cluster's CA also signs for users and workers. A new or recovered ensemble gets a new CA, which locks former members
  out.
- **A keeper is the JVM's parent.** ZooKeeper 3.8 cannot reload the certificate of its client port, so the keeper
  restarts it when the quorum allows. It also copies the roster to the files that the API server reads.

See decision 0017.

The number of voters is kept odd, because an even number tolerates no more failures than one voter fewer. The remaining
member is an observer: it has all the data, and gets a vote when another machine joins. If only a machine's API server
or member fails, `windlass up` reports that and leaves the host agent running, whose pods use the other control planes.
"""
