// Random operations on a mount against a map of strings, also in the middle of commits, with crashes and power cuts.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parentOf } from '../../../src/peer/fuse/paths.ts'
import { World } from './world.ts'

const path = fc.constantFrom('a', 'b', 'c', 'a/x', 'b/x', 'a/x/y')
const fields = { path, to: path, at: fc.nat(40), pick: fc.nat(9), text: fc.stringMatching(/^[a-z]{1,12}$/) }
const kinds = [
  'open',
  'open',
  'write',
  'write',
  'write',
  'truncate',
  'close',
  'close',
  'sync',
  'mkdir',
  'remove',
  'rename',
]
const plain = fc.record({ kind: fc.constantFrom(...kinds), ...fields })
const few = fc.array(plain, { maxLength: 4 })
const step = fc.oneof(
  { weight: 14, arbitrary: plain },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('share'), store: few, commit: few }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('crash'), powerCut: fc.boolean(), keepsJournal: fc.boolean() }),
  },
)

class Model {
  tree = new Map()
  handles = []

  constructor(world) {
    this.world = world
  }

  get texts() {
    return Object.fromEntries(Array.from(this.tree, ([path, { text }]) => [path, text]))
  }

  isDirectory = (path) => path === '' || this.tree.get(path)?.text === null
  below = (path) => [...this.tree.keys()].filter((other) => other.startsWith(`${path}/`))

  /** Whether the call succeeded, which must be as expected. */
  async expect(isAllowed, call) {
    if (isAllowed) await call
    else await assert.rejects(call, { code: /^E/ })
    return isAllowed
  }

  async run(steps) {
    for (const one of steps) {
      const open = this.handles[one.pick % this.handles.length]
      if (open || !['write', 'truncate', 'close', 'sync'].includes(one.kind))
        await this[one.kind]({ ...one, ...open }, this.world.fs)
      for (const { handle, file } of this.handles) assert.equal(await this.world.read(handle), file.text)
      const paths = await Array.fromAsync(this.world.fs.overlay.walk(''))
      assert.deepEqual(paths.slice(1).sort(), [...this.tree.keys()].sort())
    }
  }

  async open({ path }, { names }) {
    const call = names.create(path, 0o644, { isWriter: true })
    if (!(await this.expect(this.isDirectory(parentOf(path)) && !this.isDirectory(path), call))) return
    if (!this.tree.has(path)) this.tree.set(path, { text: '' })
    this.handles.push({ handle: await call, file: this.tree.get(path) })
  }

  async write({ handle, file, at, text }, { files }) {
    await files.write(handle, Buffer.from(text), at)
    file.text = file.text.padEnd(at, '\0').slice(0, at) + text + file.text.slice(at + text.length)
  }

  truncate({ handle, file, at }, { files }) {
    files.truncate(files.inodeOf(handle), at)
    file.text = file.text.padEnd(at, '\0').slice(0, at)
  }

  close({ handle }, { names }) {
    names.release(handle)
    this.handles = this.handles.filter((open) => open.handle !== handle)
  }

  sync = ({ handle }, { files }) => files.sync(handle)

  async mkdir({ path }, { names }) {
    const isAllowed = this.isDirectory(parentOf(path)) && !this.tree.has(path)
    if (await this.expect(isAllowed, names.make(path, { type: 'folder', mode: 0o755 })))
      this.tree.set(path, { text: null })
  }

  async remove({ path }, { names }) {
    const isAllowed = this.tree.has(path) && this.below(path).length === 0
    if (await this.expect(isAllowed, names.remove(path, { isDirectory: this.isDirectory(path) })))
      this.tree.delete(path)
  }

  async rename({ path, to }, { names }) {
    if (path === to) return
    const isFree = !this.tree.has(to) || (this.isDirectory(to) === this.isDirectory(path) && !this.below(to).length)
    const isAllowed = this.tree.has(path) && this.isDirectory(parentOf(to)) && !to.startsWith(`${path}/`) && isFree
    if (!(await this.expect(isAllowed, names.rename(path, to)))) return
    for (const old of [path, ...this.below(path)]) {
      this.tree.set(to + old.slice(path.length), this.tree.get(old))
      this.tree.delete(old)
    }
  }

  async share(during, { committer }) {
    this.world.meanwhile = (stage) => this.run(during[stage] ?? [])
    assert.equal((await committer.flush()).why, undefined)
  }

  async crash(how, { files }) {
    // A shell flushes the file that it has emptied before the program writes, so only `fsync` says that an empty file is complete.
    for (const { handle, file } of this.handles.splice(0)) await (file.text ? files.flush(handle) : files.sync(handle))
    if (how.powerCut) {
      await files.sync()
      await this.world.write('never synced', 'must not appear as zeros')
    }
    await this.world.start(how)
  }
}

test(
  'a mount shows, keeps and shares what programs wrote, and then stages nothing',
  { skip: process.platform === 'win32' && 'Windows has no mounts' },
  (t) =>
    fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 80 }), async (steps) => {
        using world = await new World(t).start()
        const model = new Model(world)
        await model.run(steps)
        for (const open of model.handles) model.close(open, world.fs)
        await model.share({}, world.fs)
        assert.deepEqual(world.shared, model.texts)
        assert.deepEqual(
          [readdirSync(world.directory), world.fs.committer.pending.paths, world.warnings],
          [['journal'], 0, []],
        )
      }),
      { numRuns: 100 },
    ),
)
