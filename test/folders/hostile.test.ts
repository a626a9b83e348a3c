// Forged folder states from a malicious member are refused or harmless, and the folder can still be edited and
// reopened.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import type { CID } from 'multiformats/cid'
import { silentLog } from '../../src/base/log.ts'
import { linksOf } from '../../src/content/files/unixfs/links.ts'
import type { Records } from '../../src/content/records/records.ts'
import { openMemoryStore } from '../../src/content/store/memory.ts'
import { MemoryDisk } from '../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../src/core/block.ts'
import type { PeerId } from '../../src/core/peer.ts'
import type { DagOptions } from '../../src/core/ports.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { encodeState, nodes } from '../../src/folders/map/encoding.ts'
import { emptyRow } from '../../src/folders/map/entries.ts'
import { fetchMap } from '../../src/folders/map/fetch.ts'
import type { Directory, Entry, Row, State } from '../../src/folders/map/types.ts'
import { FolderRecords } from '../../src/folders/registry/records.ts'
import { SharedState } from '../../src/folders/state/state.ts'
import { VirtualClock } from '../twins/clock.ts'
import { fileOf } from './machines.ts'

const clock = new VirtualClock()
const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
const lease = store.lease('test')

async function put(bytes: Uint8Array) {
  await using writer = store.writer(lease)
  const block = Block.of(codecs.dagCbor, bytes)
  await writer.put(block)
  await writer.flush()
  return block.cid
}

/** A directory that says of itself what it likes. */
async function lying(rows: Record<string, Partial<Row>>): Promise<Directory> {
  const named = Object.entries(rows).map(([name, row]) => [name, { ...emptyRow, ...row }] as const)
  const names = await put(nodes.encode({ rows: named, parts: undefined }))
  const sums = { unixfsBytes: 0, items: 1, files: 1, bytes: 1, copies: 0, odd: 0, oldestMs: undefined, latestMs: 0 }
  return { names, unixfsRoot: names, ...sums }
}

function entryOf(writer: string, count: number, more: object = {}): Entry {
  return { dot: { writer, count }, item: { ...fileOf(`${writer} ${count}`), ...more }, atMs: 1, isCopy: false }
}

let folders = 0

/** A folder with a note, and what happens to it. */
async function openFolder() {
  const fetcher = { session: () => assert.fail('all is here') }
  const deps = { store, fetcher, sources: () => [], isSafe: async () => true, clock, log: silentLog }
  const options = { id: `folder ${folders++}`, writer: 'anna~1' }
  const state = await SharedState.open(deps, options)
  const edit = (path: string) => state.edit([{ path, before: undefined, now: fileOf(path) }])
  await edit('note')
  return {
    state,
    edit,
    hear: async (told: Partial<State>) =>
      state.join(await put(encodeState({ form: 1, vector: new Map(), forgottenMs: 0, top: undefined, ...told }))),
    /** All that shall be on the disk, as the next process finds it. */
    paths: async () => {
      const { wanted } = (await SharedState.open(deps, options)).changes({ isAll: true })
      return (await Array.fromAsync(wanted)).map(({ path }) => path)
    },
  }
}

test('a writer ID, which appears in the names of conflict copies, cannot contain a path', async () => {
  const { hear, paths } = await openFolder()
  for (const writer of ['/../../.config/autostart/x', '\\..\\x', 'a\nb']) {
    const honest = await lying({ 'a.desktop': { live: [entryOf('eve', 1), entryOf('eve', 2)] } })
    const node = decode((await store.get(honest.names)).bytes)
    for (const [dot] of node.rows[0][1][0]) dot[0] = writer
    const top = { ...honest, names: await put(encode(node)) }
    await assert.rejects(hear({ vector: new Map([['eve', 2]]), top }), { code: 'FOLDER_INVALID' })
  }
  assert.deepEqual(await paths(), ['note'])
})

test('a name that is in a directory twice is refused', async () => {
  const { hear, paths } = await openFolder()
  const [one, two] = [1, 2].map((count) => ['note', { ...emptyRow, live: [entryOf('eve~1', count)] }] as const)
  const names = await put(nodes.encode({ rows: [one!, two!], parts: undefined }))
  const top = { ...(await lying({ note: {} })), names }
  await assert.rejects(hear({ vector: new Map([['eve~1', 2]]), top }), { code: 'FOLDER_INVALID' })
  assert.deepEqual(await paths(), ['note'])
})

test('endlessly nested directories are refused', async () => {
  const { state, edit, paths } = await openFolder()
  const file = { live: [entryOf('eve~1', 1)] }
  let twice = await lying({ file })
  for (let level = 0; level < 40; level++) twice = await lying({ a: { below: twice }, b: { below: twice } })
  let deep = await lying({ file })
  for (let level = 0; level <= folderLimits.levelsMax; level++) deep = await lying({ a: { below: deep } })
  for (const top of [twice, deep, { ...twice, oldestMs: 0 }]) {
    const told = await put(encodeState({ form: 1, vector: new Map([['eve~1', 1]]), forgottenMs: 1, top }))
    await assert.rejects(state.join(told), { code: 'FOLDER_INVALID' })
    assert.throws(() => state.remote.requireSound(told), { code: 'FOLDER_INVALID' }, 'nobody reads it later')
  }
  await edit('other')
  assert.deepEqual((await paths()).sort(), ['note', 'other'])
})

test('each block of a map is fetched once, however often it is linked', async () => {
  const { state } = await openFolder()
  let twice = await lying({ file: { live: [entryOf('eve~1', 1)] } })
  for (let level = 0; level < 40; level++) twice = await lying({ a: { below: twice }, b: { below: twice } })
  let fetched = 0
  const get = async (cid: CID) => {
    if (++fetched > 1_000) throw new Error('it goes on and on')
    return await store.get(cid)
  }
  const fetchAll = async (roots: readonly CID[], { linksOf }: DagOptions = {}) => {
    const waiting = [...roots]
    for (const cid of waiting) waiting.push(...linksOf!(await get(cid)))
  }
  await fetchMap({ reader: { fetchAll }, store: { has: () => false }, nodes: state.nodes }, twice)
  assert.equal(fetched, 41)
})

test('a forged write count cannot stop other machines from writing', async () => {
  const { state, hear, edit, paths } = await openFolder()
  const most = Number.MAX_SAFE_INTEGER
  await hear({ vector: new Map([['anna~1', most]]), top: state.state.top })
  await edit('a')
  await edit('b')
  // Who told it knows nothing of these.
  await hear({ vector: new Map([['anna~1', most]]), forgottenMs: 1 })
  assert.deepEqual((await paths()).sort(), ['a', 'b', 'note'])
})

test('files of any size are counted', async () => {
  const { hear, edit, paths } = await openFolder()
  const huge = { sizeBytes: Number.MAX_SAFE_INTEGER, dagBytes: Number.MAX_SAFE_INTEGER }
  const below = await lying({ a: { live: [entryOf('eve~1', 1, huge)] }, b: { live: [entryOf('eve~1', 2, huge)] } })
  await hear({ vector: new Map([['eve~1', 2]]), top: await lying({ d: { below } }) })
  await edit('other')
  assert.deepEqual((await paths()).sort(), ['d', 'd/a', 'd/b', 'note', 'other'])
})

test('a state that exceeds the limits is refused, and not stored', async () => {
  const { hear, edit, paths } = await openFolder()
  const count = folderLimits.writersMax * 0.6
  const writers = (name: string) => new Map(Array.from({ length: count }, (_, at) => [`${name}${at}~1`, 1]))
  await hear({ vector: writers('eve') })
  await assert.rejects(hear({ vector: writers('mallory') }), { code: 'FOLDER_INVALID' })
  const copies = async (writer: string) => {
    const live = Array.from({ length: count }, (_, at) => entryOf(writer, at + 1, fileOf('the same')))
    return { vector: new Map([[writer, count]]), top: await lying({ a: { live } }) }
  }
  await hear(await copies('eve~2'))
  await assert.rejects(hear(await copies('mallory~2')), { code: 'FOLDER_INVALID' })
  await edit('other')
  assert.deepEqual((await paths()).sort(), ['a', 'note', 'other'])
})

test('a state cannot set the expiry cutoff for versions in the future', async () => {
  const { state, hear } = await openFolder()
  await hear({ forgottenMs: Number.MAX_SAFE_INTEGER })
  assert.equal(state.state.forgottenMs, clock.nowMs())
})

test('no machine can publish the head of another, and malformed records do not prevent replication', async () => {
  const [anna, eve] = ['anna', 'eve'] as PeerId[]
  const written: { key: string; value: Uint8Array }[] = []
  const siblings = (author = anna) => written.map(({ value }) => ({ value, author }))
  let author = anna
  const records = new FolderRecords({
    put: async (key: string, value: Uint8Array) => {
      written.splice(0, 1, { key, value })
      return { version: '1', siblings: siblings() }
    },
    get: async (key: string) => ({ key, siblings: siblings() }),
    list: async () => ({ entries: written.map(({ key }) => ({ key, siblings: siblings(author) })), unreached: [] }),
  } as unknown as Records)
  const { cid: root } = Block.of(codecs.raw, Buffer.from('state'))
  const head = {
    peer: anna!,
    root,
    machine: 'anna',
    atMs: 1,
    files: 0,
    bytes: 0,
    why: undefined,
    trouble: undefined,
    isWhole: true,
    keeps: 'all',
  }
  await records.publishHead('id', head)
  assert.deepEqual(await records.heads('id'), [
    {
      ...head,
      readsRetention: true,
      isScanning: undefined,
      isFirstScan: undefined,
      edits: undefined,
      acceptsPushes: undefined,
      grouped: undefined,
      sequence: undefined,
      isClosed: undefined,
    },
  ])
  author = eve
  assert.deepEqual(await records.heads('id'), [])
  await records.setPinned('id', ['garbage', root.toString()])
  assert.deepEqual(await records.pinned('id'), [root.toString()])
})
