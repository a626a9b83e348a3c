// Servers in virtual time that all have the same secret and settings. None of them is the first.
import { silentLog } from '../../../src/base/log.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { startLocalPeer } from '../../../src/lab/sim/peer/environment.ts'
import { assemble } from '../../../src/peer/node/assemble.ts'

export function simulatedServers(size, { expect, seed = 1 }) {
  const start = async (ports) => {
    const server = servers.find(({ sim }) => sim.name === ports.name)
    server.disk ??= new UserDisk(ports, new Map(), { isPlain: true, root: '/files' })
    server.disk.attach(ports)

    const settings = { 'cluster.expect': expect }
    return Object.assign(server, await startLocalPeer(ports, { settings, assemble, disks: [server.disk] })).peer
  }
  const cluster = new Cluster({ start, log: () => silentLog }, { seed, zones: 3 })
  const servers = Array.from({ length: size }, () => ({ sim: cluster.add() }))

  return Object.assign(servers, {
    cluster,
    run: (ms) => cluster.time.run(ms),
    call: (promise) => cluster.time.until(promise, 3_600_000),
    start: (some) => cluster.startAll(some.map(({ sim }) => sim)),
    /** Each of them dials all the others. */
    introduce(some) {
      const dial = (from, { sim }) => from.online.host.network.connect(`${sim.machine.address}/p2p/${sim.peer}`)
      void Promise.allSettled(some.flatMap((from) => some.filter((to) => to !== from).map((to) => dial(from, to))))
    },
    [Symbol.dispose]() {
      for (const { sim } of servers) cluster.crash(sim, { power: true })
    },
  })
}
