// The peers of the simulation of rights under a script: virtual time, and only the faults that a test asks for.
import assert from 'node:assert/strict'
import { silentLog } from '../../../src/base/log.ts'
import { Cluster, type MachinePorts } from '../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { type Level, PeerProgram } from '../../../src/lab/sim/peer/program.ts'
import { privateFolder } from '../../../src/lab/sim/rights/workload.ts'

/** The first machine shares the private folder. The others get these levels of access, and open it unless that is 'none'. */
export async function worldOf(levels: readonly Level[]) {
  const disks = new Map<string, UserDisk>()
  const start = (ports: MachinePorts) => {
    const disk = disks.get(ports.name) ?? new UserDisk(ports, new Map(), { isPlain: true, root: privateFolder.root })
    disks.set(ports.name, disk)
    disk.attach(ports)
    return PeerProgram.start(ports, { disks: [disk] })
  }
  const cluster = new Cluster({ start, log: () => silentLog }, { seed: 1, zones: 1 })
  const { time, fabric } = cluster
  const call = <T>(promise: Promise<T>) => time.until(promise, 600_000)
  for (let count = 0; count <= levels.length; count++) await cluster.startAll([cluster.add()])
  const messages: Buffer[] = []
  const machines = cluster.peers.map((peer) => {
    peer.machine.tap = (bytes) => void messages.push(Buffer.from(bytes))
    return {
      peer,
      id: peer.peer,
      disk: disks.get(peer.name)!,
      get folder() {
        return peer.run!.program!.folderOf(privateFolder)
      },
      get program() {
        return peer.run!.program!
      },
    }
  })
  const epochs = () => new Set(machines.map(({ program }) => program.components.members.view().epoch))
  assert.ok(await time.run(600_000, () => epochs().size === 1))
  const { program } = machines[0]!
  await call(program.share(privateFolder, 'whole', 30 * 86_400_000))
  for (const [at, level] of levels.entries()) {
    if (level === 'none') continue
    await call(program.peer.folders.grant(privateFolder.name, machines[at + 1]!.id, { readOnly: level === 'read' }))
    await call(machines[at + 1]!.program.open(privateFolder, 'whole'))
  }
  await time.run(5_000)
  return {
    machines,
    messages,
    cluster,
    call,
    /** Heals all links, and lets hourly work run a few times. */
    async settle() {
      fabric.heal()
      for (let count = 0; count < 4; count++) {
        await time.run(15_000)
        cluster.skip(65 * 60_000)
      }
      await time.run(15_000)
    },
    [Symbol.dispose]() {
      for (const peer of cluster.peers) cluster.crash(peer, { power: true })
    },
  }
}
