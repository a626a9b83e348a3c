// A mount's file system without FUSE, over a folder in memory that accepts only changes of the versions that it has.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { isStaged } from '../../../src/peer/fuse/extents.ts'
import { openFileSystem } from '../../../src/peer/fuse/file-system.ts'
import { nameOf, parentOf } from '../../../src/peer/fuse/paths.ts'
import { VirtualClock } from '../../twins/clock.ts'

const bytesOf = (cid) => Buffer.from(cid.slice(1), 'hex')

export class World {
  root = fs.mkdtempSync(join(tmpdir(), 'potluck-mount-'))
  folder = new Map([['', { type: 'folder', mode: 0o755, mtimeMs: 0, changedMs: 0, tag: '' }]])
  commits = []
  rules = []
  /** By old path, the new paths of directories. */
  moved = {}
  warnings = []
  /** By name, the bytes of the staging directory that a power cut leaves. */
  synced = new Map()
  boot = 0
  tags = 0
  /** Runs while the mount waits for the peer. */
  meanwhile = async () => {}

  constructor({ mock }) {
    const paths = new Map()
    const [{ openSync }, { open }] = [fs, fs.promises]
    const keep = (path) => {
      if (fs.statSync(path).isFile()) this.synced.set(basename(path, '.new'), fs.readFileSync(path))
    }
    mock.method(fs, 'openSync', (path, ...rest) => {
      const fd = openSync(path, ...rest)
      paths.set(fd, path)
      return fd
    })
    mock.method(fs, 'fsyncSync', (fd) => keep(paths.get(fd)))
    mock.method(fs.promises, 'open', async (path, flags, mode) =>
      flags === 'wx' ? open(path, flags, mode) : { datasync: () => keep(path), async [Symbol.asyncDispose]() {} },
    )
    syncBuiltinESMExports()
    this.mock = mock
  }

  /** Starts a new process on a copy of the staging directory. */
  async start({ powerCut = false, keepsJournal = false } = {}) {
    const before = this.directory
    this.directory = fs.mkdtempSync(join(this.root, 'staging-'))
    if (before) fs.cpSync(before, this.directory, { recursive: true })
    if (powerCut) this.boot++
    for (const name of powerCut ? fs.readdirSync(this.directory) : [])
      if (name !== 'journal' || !keepsJournal) fs.writeFileSync(join(this.directory, name), this.synced.get(name) ?? '')
    this.clock = new VirtualClock()
    const deps = { peer: this.peer, clock: this.clock, boot: `${this.boot}`, warn: (text) => this.warnings.push(text) }
    this.fs = await openFileSystem(deps, this.directory)
    return this
  }

  entriesIn = (directory) =>
    [...this.folder].flatMap(([path, entry]) => (path && parentOf(path) === directory ? [[nameOf(path), entry]] : []))

  peer = {
    lookup: async (path) => ({ entries: path ? this.entriesIn(parentOf(path)) : [[...this.folder][0]], isAll: !!path }),
    list: async ({ path }) => ({ entries: this.entriesIn(path) }),
    read: async ({ cid, offset, length }) => bytesOf(cid).subarray(offset, offset + length),
    report: async () => {},
    failed: async () => {},
    makeRoom: async () => {},
    room: async () => ({}),
    locate: async (known) => ({
      moves: known.flatMap(({ path, tag }) => (tag !== '' && this.moved[path] ? [[path, this.moved[path]]] : [])),
      tags: known.map(({ path }) => [path, this.folder.get(path)?.tag ?? '']),
    }),
    rules: async () => this.rules,
    store: async (given) => {
      const contents = structuredClone(given)
      await this.meanwhile('store')
      return contents.map(({ sizeBytes, extents }) => {
        if (this.isOffline && extents.some(([, , source]) => !isStaged(source))) return { why: 'asleep' }
        const bytes = Buffer.alloc(sizeBytes)
        for (const [start, end, source] of extents)
          (isStaged(source) ? fs.readFileSync(join(this.directory, source)) : bytesOf(source)).copy(
            bytes,
            start,
            start,
            end,
          )
        return { cid: `c${bytes.toString('hex')}`, sizeBytes, dagBytes: sizeBytes }
      })
    },
    commit: async (changes) => {
      this.commits.push(changes)
      const tags = changes.map(({ path, before, now }) => {
        assert.equal(before, this.folder.get(path)?.tag ?? null, `${path} conflicts with itself`)
        if (now) this.folder.set(path, { ...now, changedMs: 0, tag: `${++this.tags}` })
        else this.folder.delete(path)
        return this.folder.get(path)?.tag ?? null
      })
      await this.meanwhile('commit')
      return tags
    },
  }

  /** The text of the folder's files; null for directories. */
  get shared() {
    const entries = [...this.folder].slice(1)
    return Object.fromEntries(entries.map(([path, { stored }]) => [path, stored ? `${bytesOf(stored.cid)}` : null]))
  }

  async write(path, text, { offset = 0, truncates = offset === 0, syncs = false, closes = true } = {}) {
    const handle = await this.fs.names.create(path, 0o644, { isWriter: true, truncates })
    await this.fs.files.write(handle, Buffer.from(text), offset)
    if (syncs) await this.fs.files.sync(handle)
    if (closes) this.fs.names.release(handle)
    return handle
  }

  /** The text of the files that the mount shows in its top directory. */
  async shown() {
    const texts = {}
    for (const [name, { type }] of await this.fs.overlay.list('')) {
      if (type !== 'file') continue
      const handle = await this.fs.names.open(name, {}).catch(() => this.fs.names.open(name, {}))
      texts[name] = await this.read(handle)
      this.fs.names.release(handle)
    }
    return texts
  }

  async read(handle) {
    const bytes = Buffer.alloc(200, '?')
    return bytes.toString('utf8', 0, await this.fs.files.read(handle, bytes, 0))
  }

  [Symbol.dispose]() {
    this.mock.reset()
    syncBuiltinESMExports()
    fs.rmSync(this.root, { recursive: true })
  }
}
