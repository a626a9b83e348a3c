// Whole peers in virtual time, more of them than copies.
import { silentLog } from '../../../src/base/log.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { startLocalPeer } from '../../../src/lab/sim/peer/environment.ts'
import { streamOf } from '../../../src/lab/sim/peer/program.ts'
import { assemble } from '../../../src/peer/node/assemble.ts'

export const contentOf = (text) => streamOf(Buffer.from(text))
export const textOf = async (chunks) => Buffer.concat(await Array.fromAsync(chunks)).toString()

const noSecret = { proof: () => undefined, proves: () => false }

/** Further members join at once, since every member computes every ring that it sees. */
const joiningSingly = 12

/** Each machine has `peer`, and a `disk` at /files. */
export async function simulatedCluster(size, settings = () => ({}), { seed = 1 } = {}) {
  const machines = []
  const start = async (ports) => {
    const at = machines.findIndex(({ sim }) => sim.name === ports.name)
    const machine = machines[at]
    machine.disk ??= new UserDisk(ports, new Map(), { isPlain: true, root: '/files' })
    machine.disk.attach(ports)
    const ownPorts = settings(at).network === 'open' ? { ...ports, admission: noSecret } : ports
    const started = await startLocalPeer(ownPorts, { settings: settings(at), assemble, disks: [machine.disk] })
    return Object.assign(machine, started).peer
  }
  const cluster = new Cluster({ start, log: () => silentLog }, { seed, zones: 1 })

  for (let at = 0; at < size; at++) {
    machines.push({ sim: cluster.add({ capacity: 100e9 }) })
    if (at < joiningSingly) await cluster.startAll([machines[at].sim])
  }
  if (size > joiningSingly) await cluster.startAll(machines.slice(joiningSingly).map(({ sim }) => sim))
  await cluster.time.run(15_000)

  return Object.assign(machines, {
    cluster,
    run: (ms, isDone) => cluster.time.run(ms, isDone),
    call: (promise) => cluster.time.until(promise, 3_600_000),
    /** Stops these machines as SIGSTOP does: their connections stay open. */
    freeze(...indexes) {
      for (const at of indexes) cluster.sleep(machines[at].sim)
    },
    /** Starts a further machine, without waiting for it to meet the others. */
    async join() {
      const machine = { sim: cluster.add({ capacity: 100e9 }) }
      machines.push(machine)
      await cluster.time.until(cluster.start(machine.sim), 60_000)
      return machine
    },
    async thaw() {
      cluster.healAll()
      await cluster.time.run(60_000)
    },
    [Symbol.dispose]() {
      for (const { sim } of machines) cluster.crash(sim, { power: true })
    },
  })
}
