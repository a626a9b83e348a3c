// The peers of the pool simulation under a script: virtual time, simulated disks, and only the faults that a test asks
// for.
import assert from 'node:assert/strict'
import { seededRandom } from '../../../src/base/random.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { Doors } from '../../../src/lab/sim/kits/doors.ts'
import { PeerProgram } from '../../../src/lab/sim/peer/program.ts'
import { ContentMaker } from '../../../src/lab/sim/pins/content.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { pinDag } from './assembled.ts'

export const hourMs = 3_600_000
export const dayMs = 24 * hourMs

/** A file of one block. */
export function fileOf(name, sizeBytes = 30_000) {
  const text = `${name} `.padEnd(sizeBytes, '.')
  const block = Block.of(codecs.raw, Buffer.from(text))
  return { text, block, bytes: block.bytes, cid: block.cid }
}

/** Content with different leaves, and a size between the two. */
export function contentOf(leastBytes, mostBytes) {
  for (let seed = 1; ; seed++) {
    const dag = new ContentMaker(seededRandom(seed)).make({ leavesMost: 30 })
    if (dag.blocks.length > 3 && dag.sizeBytes >= leastBytes && dag.sizeBytes <= mostBytes) return dag
  }
}

function withShorthands(program, { clock }) {
  const { peer, store, components } = program
  const put = program.put.bind(program)
  Object.defineProperty(program, 'folder', { get: () => program.folderOf(poolFolder) })
  return Object.assign(program, {
    pins: components.pins,
    put: (path, bytes) => put(poolFolder, path, bytes),
    delete: (path) => peer.folders.delete(poolFolder.name, path),
    purge: (path) => peer.folders.purge(poolFolder.name, path),
    pin: (dag, pinRequest) => pinDag({ store, pins: components.pins, clock }, dag, pinRequest),
    scrub: () => peer.verify(),
    collect: () => peer.gc(),
  })
}

/** `machines`: the role, capacity and file system personality of each. The first shares the folder, unless it is a holder. */
export async function worldOf(machines, { copies = 3, isPrivate = false, ...options } = {}) {
  const [disks, spaces] = [new Map(), new Map()]
  const start = async (ports) => {
    const { personality } = machines[disks.size] ?? {}
    const disk = disks.get(ports.name) ?? new UserDisk(ports, new Map(), { isPlain: true, personality })
    disks.set(ports.name, disk)
    disk.attach(ports)
    return withShorthands(
      await PeerProgram.start(Object.assign(ports, { space: () => spaces.get(ports.name)?.() }), {
        ...options,
        copies,
        doors,
        disks: [disk],
      }),
      ports,
    )
  }
  const log = { debug() {}, info() {}, warn() {}, error() {} }
  const cluster = new Cluster({ start, log: () => log }, { seed: 1, zones: 1 })
  const doors = new Doors(cluster)
  const { time, fabric } = cluster
  const call = (promise) => time.until(promise, 600_000)
  const add = async ({ capacity }) => {
    const peer = cluster.add(capacity === undefined ? {} : { capacity })
    await cluster.startAll([peer])
    return {
      peer,
      disk: disks.get(peer.name),
      get program() {
        return peer.run.program
      },
      holds: (cid) => peer.disk.blocks.holds(cid),
      rot: (cids) => peer.disk.blocks.lose(cids),
      /** Gives the home a disk of this size, which only the store fills. */
      limitDisk(totalBytes) {
        const { store } = peer.run.program
        spaces.set(peer.name, () => ({
          totalBytes,
          freeBytes: totalBytes - store.stats().inlineBytes - store.stats().fileBytes,
        }))
      },
      cutOff() {
        fabric.unplugged.add(peer.machine)
        fabric.changed()
      },
    }
  }
  const all = []
  for (const machine of machines) all.push(await add(machine))
  assert.ok(await time.run(600_000, () => new Set(all.map(({ program }) => program.epoch)).size === 1))
  for (const [at, { role = 'holder' }] of machines.entries()) {
    if (role === 'holder') continue
    if (isPrivate && at > 0) {
      await call(all[0].program.peer.folders.grant(poolFolder.name, all[at].peer.peer))
      await time.run(5_000)
    }
    await call(all[at].program[at === 0 ? 'share' : 'open']({ ...poolFolder, isPrivate }, role, 30 * dayMs))
  }
  await time.run(15_000)
  /** Skips time, lets the work that has become due run, and collects garbage. */
  const pass = async (skipMs = 0, times = 1) => {
    for (let count = 0; count < times; count++) {
      cluster.skip(skipMs)
      await time.run(40_000)
      await call(Promise.all(cluster.running().map(({ run }) => run.program.collect())))
    }
  }
  return Object.assign(all, {
    cluster,
    call,
    pass,
    add,
    holders: (cid) => all.filter((machine) => machine.holds(cid)).length,
    reconnect() {
      fabric.unplugged.clear()
      fabric.changed()
    },
    [Symbol.dispose]() {
      for (const peer of cluster.peers) cluster.crash(peer, { power: true })
    },
  })
}
