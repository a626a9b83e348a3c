// Peers with roles under a script, in virtual time. The roles are a table that the test sets, and records are not
// checked against them: a member can write anything below the API.
import assert from 'node:assert/strict'
import { Scope } from '../../../src/base/scope.ts'
import { measureDag } from '../../../src/content/files/read/dag.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { encodePin, groupPrefix, pinOf } from '../../../src/content/pins/pin.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { Folders } from '../../../src/folders/registry/folders.ts'
import { FolderRecords } from '../../../src/folders/registry/records.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { sharedPath, UserDisk } from '../../../src/lab/sim/folders/user-disk.ts'
import { leafMostBytes } from '../../../src/lab/sim/pins/content.ts'
import { meetInviters } from '../../../src/lab/sim/records/peer.ts'
import { assemblePeer } from './assembled.ts'
import { dayMs } from './world.ts'

export const name = 'shared'
export const trashMs = 7 * dayMs

async function startPeer(ports, { disk, rights, copies }) {
  await using scope = new Scope()
  const store = scope.use(await ports.openStore(linksOf, (path) => disk.bytesAt(path)))
  const settings = { copies, graceMs: 40_000, trashMs, groupBytes: leafMostBytes }
  const spoil = (real) => ({ ...real, rights })
  const components = scope.use(await assemblePeer(ports, store, { ...settings, spoil }))
  const { pins, records, members, exchange } = components
  const { clock, random, log } = ports
  const table = store.table('folders')
  const deps = { store, table, pins, rights, clock, random, log, fetcher: exchange, membership: members }
  const folders = await Folders.open({
    ...deps,
    records: new FolderRecords(records),
    measure: async (cid) => (await measureDag(store, cid)).dagBytes,
    copies: () => copies,
    machine: () => ports.name,
    openDisk: (state, opened) => disk.open({ store, state, table }, opened),
  })
  scope.use(folders)
  scope.defer(meetInviters(ports))
  const opened = scope.move()
  return { store, pins, records, members, folders, clock, [Symbol.asyncDispose]: () => opened.close() }
}

function machineOf(peer, disk, call) {
  const program = () => peer.run.program
  const change = (work) => call(program().folders.write(name, new AbortController().signal, work))
  const store = async (blocks, work) => {
    using lease = program().store.lease('test')
    await using writer = program().store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush()
    return await work()
  }
  return {
    peer,
    disk,
    change,
    store: (blocks, work) => call(store(blocks, work)),
    get program() {
      return program()
    },
    get folder() {
      return program().folders.get(name)
    },
    holds: (cid) => peer.disk.blocks.holds(cid),
    put(path, text) {
      const block = Block.of(codecs.raw, Buffer.from(text))
      const item = {
        type: 'file',
        cid: block.cid,
        sizeBytes: text.length,
        dagBytes: text.length,
        mode: 0o644,
        mtimeMs: 0,
      }
      return change(({ state }) => store([block], () => state.put([{ names: path.split('/'), item }])))
    },
    delete: (path) => change(({ state }) => state.put([{ names: path.split('/'), item: undefined }])),
    /** Replaces every record of a pin or group whose key starts with a prefix. */
    async forge(forged, prefix = groupPrefix) {
      const { records } = program()
      for (const record of (await call(records.list(prefix))).entries) {
        const pin = pinOf(record)
        if (pin) await call(records.put(record.key, encodePin(forged(pin)), { context: record.context }))
      }
    },
  }
}

/** `machines`: the role and capacity of each, and how it opens the folder: `whole`, `bare` or not. The first shares it. */
export async function restrictedWorld(machines, { copies = 2, keepMs = 30 * dayMs } = {}) {
  const [disks, roles, listeners] = [new Map(), new Map(), new Set<() => void>()]
  const rights = {
    get hasRoles() {
      return roles.size > 0
    },
    get isRestricted() {
      return [...roles.values()].some((role) => role !== 'admin')
    },
    roleOf: (peer) => roles.get(peer) ?? 'admin',
    wasAdmin: (peer) => rights.roleOf(peer) === 'admin',
    onChange(listener) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
  }
  const start = (ports) => {
    const disk = disks.get(ports.name) ?? new UserDisk(ports, new Map(), { isPlain: true })
    disks.set(ports.name, disk)
    disk.attach(ports)
    return startPeer(ports, { disk, rights, copies })
  }
  const log = { debug() {}, info() {}, warn() {}, error() {} }
  const cluster = new Cluster({ start, log: () => log }, { seed: 1, zones: 1 })
  const call = (promise) => cluster.time.until(promise, 600_000)
  const all = []
  for (const { capacity } of machines) {
    const peer = cluster.add(capacity === undefined ? {} : { capacity })
    await cluster.startAll([peer])
    all.push(machineOf(peer, disks.get(peer.name), call))
  }
  const epochs = () => new Set(all.map(({ program }) => program.members.view().epoch))
  assert.ok(await cluster.time.run(600_000, () => epochs().size === 1))
  const setRole = ({ program }, role) => {
    roles.set(program.members.self, role)
    for (const listener of listeners) listener()
  }
  for (const [at, { role }] of machines.entries()) if (role) setRole(all[at], role)
  for (const [at, { opens }] of machines.entries()) {
    const pinRequest = { name, path: opens === 'bare' ? undefined : sharedPath, mode: 'both' } as const
    const { folders } = all[at].program
    if (opens) await call(at === 0 ? folders.share({ ...pinRequest, keepMs }) : folders.join(pinRequest))
  }
  await cluster.time.run(15_000)
  return Object.assign(all, {
    cluster,
    call,
    setRole,
    holders: (cid) => all.filter((machine) => machine.holds(cid)).length,
    /** Skips time, lets the work that has become due run, and collects garbage. */
    async pass(skipMs = 0, times = 1) {
      for (let count = 0; count < times; count++) {
        cluster.skip(skipMs)
        // Wakes the sweepers, whose timers do not notice skipped time.
        if (skipMs > 0) for (const listener of listeners) listener()
        await cluster.time.run(35_000)
        await call(Promise.all(cluster.running().map(({ run }) => run.program.store.gc())))
      }
    },
    async restart({ peer }) {
      await call(cluster.stop(peer))
      await cluster.startAll([peer])
    },
    [Symbol.dispose]() {
      for (const peer of cluster.peers) cluster.crash(peer, { power: true })
    },
  })
}
