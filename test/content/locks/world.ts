// Whole peers under a script, in virtual time, with one folder that gets locks.
import assert from 'node:assert/strict'
import { silentLog } from '../../../src/base/log.ts'
import { resolvePath } from '../../../src/content/files/read/resolve.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { onBucket } from '../../../src/lab/sim/buckets/client.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { name } from '../../../src/lab/sim/locks/workload.ts'
import { PeerProgram, streamOf } from '../../../src/lab/sim/peer/program.ts'
import { lockedFolders, lockedHere } from '../../../src/peer/ground/folders/locked.ts'
import { lockedContent } from '../../../src/peer/operations/folders/locked-content.ts'

export { name }
export const dayMs = 86_400_000

function machineOf(peer, call) {
  const program = () => peer.run.program
  const bucket = (work) => call(onBucket(program(), { bucket: name, isAdmin: true }, work))
  return {
    peer,
    bucket,
    program,
    nowMs: () => Math.round(peer.run.clock.nowMs()),
    ask: (method, ...args) => call(program().peer.folders[method](name, ...args)),
    labels: () => call(Array.fromAsync(program().peer.folders.snapshots(name), ({ label }) => label)),
    locked: () => lockedHere(program().components),
    setMax: (lockMaxMs) =>
      program().components.changePins({ copies: 3, capacity: 100e9, graceMs: 40_000, concurrency: 4, lockMaxMs }),
    /** The content of a file or an object is its name. */
    put: (path) => call(program().put({ name }, path, Buffer.from(path))),
    holds: (path) => peer.disk.blocks.holds(Block.of(codecs.raw, Buffer.from(path)).cid),
    write: (key, annotations?) =>
      bucket(async (opened) => {
        await using content = await program().peer.served.ingest(opened.folder, streamOf(Buffer.from(key)), {})
        return await opened.write({ key, object: { content, mtimeMs: 0, extension: new Uint8Array(), annotations } })
      }),
    async readLocked(path, point) {
      const kept = lockedFolders(program().components, program().store, name, {})
      const { folder, top } = await call(lockedContent(kept, name, { atMs: 0, names: [], ...point }))
      const { cid } = await call(resolvePath(folder, { root: top.unixfsRoot, path: [path] }, {}))
      return Buffer.from((await call(folder.get(cid))).bytes).toString()
    },
  }
}

export async function lockWorld(count) {
  const start = (ports) => PeerProgram.start(ports, { disks: [] })
  const cluster = new Cluster({ start, log: () => silentLog }, { seed: 1, zones: 1 })
  const call = (promise) => cluster.time.until(promise, 600_000)
  const machines = []
  const add = async () => {
    await cluster.startAll([cluster.add()])
    machines.push(machineOf(cluster.peers.at(-1), call))
    assert.ok(await cluster.time.run(600_000, () => new Set(machines.map((one) => one.program().epoch)).size === 1))
    return machines.at(-1)
  }
  while (machines.length < count) await add()
  await machines[0].ask('create', { keepMs: dayMs })
  return Object.assign(machines, {
    cluster,
    call,
    add,
    /** Skips time, lets the work that has become due run, and collects garbage. */
    async pass(skipMs = 0, runMs = 60_000) {
      cluster.skip(skipMs)
      await cluster.time.run(runMs)
      await call(Promise.all(cluster.running().map(({ run }) => run.program.peer.gc())))
    },
    [Symbol.dispose]() {
      for (const peer of cluster.peers) cluster.crash(peer, { power: true })
    },
  })
}
