// Whole peers in virtual time, with counters for what they send, commit and ask of their folders' disks.
import { silentLog } from '../../../src/base/log.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { startLocalPeer } from '../../../src/lab/sim/peer/environment.ts'
import { assemble } from '../../../src/peer/node/assemble.ts'

export const [secondMs, minuteMs, hourMs] = [1_000, 60_000, 3_600_000]

function count(object, methods, note) {
  for (const name of methods) {
    const original = object[name].bind(object)
    object[name] = (...given) => {
      note()
      return original(...given)
    }
  }
}

/** It has been left alone for three minutes. The first batch of checks is about six hours away. */
export async function householdOf({ folders = 2, capacities = [1e9, 1e9, 1e9], isPrivate = false } = {}) {
  const names = Array.from({ length: folders }, (_, at) => `f${at}`)
  const machines = []
  const start = async (ports) => {
    const machine = machines.find(({ sim }) => sim.name === ports.name)
    machine.disks ??= names.map((name) => {
      const disk = new UserDisk(ports, new Map(), { isPlain: true, root: `/${name}` })
      disk.accesses = 0
      count(disk.files, ['nodeAt'], () => disk.accesses++)
      // The kernel has the attributes of existing files in its cache. test/peer/idle/unseen-writes.test.ts has the case that it does not.
      const statAt = disk.files.statAt.bind(disk.files)
      disk.files.statAt = (path) => {
        const seen = statAt(path)
        if (seen?.kind === 'file') disk.accesses--
        return seen
      }
      return disk
    })
    for (const disk of machine.disks) disk.attach(ports)
    const broadcast = {
      publish: (...given) => ports.broadcast.publish(...given),
      subscribe: (topic, hear) => ports.broadcast.subscribe(topic, (news) => machine.isDeaf || hear(news)),
    }
    count(machine.sim.run.disk, ['commit'], () => machine.commits++)
    const options = { settings: {}, assemble, disks: machine.disks }
    return Object.assign(machine, await startLocalPeer({ ...ports, broadcast }, options)).peer
  }
  const cluster = new Cluster({ start, log: () => silentLog }, { seed: 1, zones: 1 })
  const call = (promise) => cluster.time.until(promise, 10 * minuteMs)
  const run = (ms, isDone) => cluster.time.run(ms, isDone)
  for (const capacity of capacities) {
    machines.push({ sim: cluster.add({ capacity }), commits: 0 })
    await cluster.startAll([machines.at(-1).sim])
  }
  await run(15 * secondMs)
  const [first, ...others] = machines
  for (const name of names) {
    await call(first.peer.folders.share(`/${name}`, { name, private: isPrivate }))
    for (const { peer, sim } of others) {
      if (isPrivate) await call(first.peer.folders.grant(name, sim.peer))
      await call(peer.folders.open(name, `/${name}`))
    }
  }
  await run(3 * minuteMs)
  const sum = (of) => machines.reduce((all, machine) => all + of(machine), 0)
  const totals = () => ({
    sentBytes: sum(({ sim }) => sim.machine.sentBytes),
    commits: sum(({ commits }) => commits),
    accesses: sum(({ disks }) => disks.reduce((all, { accesses }) => all + accesses, 0)),
    events: cluster.time.fired,
  })
  return Object.assign(machines, {
    ...{ cluster, call, run },
    /** Per machine. */
    async costOf(ms) {
      const before = totals()
      await run(ms)
      return Object.fromEntries(
        Object.entries(totals()).map(([key, now]) => [key, (now - before[key]) / machines.length]),
      )
    },
    [Symbol.dispose]() {
      for (const { sim } of machines) cluster.crash(sim, { power: true })
    },
  })
}
