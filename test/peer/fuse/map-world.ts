// A mount's file system without FUSE, over a real map in which another machine moves directories.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join, relative } from 'node:path'
import { putTagged } from '../../../src/folders/map/put.ts'
import { commitChanges } from '../../../src/peer/mounts/commit.ts'
import { locate } from '../../../src/peer/mounts/locate.ts'
import { lookUp, pagesOf } from '../../../src/peer/mounts/tree.ts'
import { fileOf, Machine } from '../../folders/machines.ts'
import { World } from './world.ts'

export const folder = { type: 'folder', mode: 0o755 }

export class MapWorld extends World {
  other = new Machine('other')
  storedFiles = 0

  /** Makes the directories a, b and c with ignored files: by default, a `key` in each that contains the directory's name. */
  async fill(rules, texts: Record<string, string> = { 'a/key': 'a', 'b/key': 'b', 'c/key': 'c' }) {
    const { other } = this
    const put = async (puts, options) => {
      other.nowMs += 10
      const author = { ...options, writer: 'mount~1', nowMs: other.nowMs }
      const { state, result } = await putTagged(other.deps, other.state, puts, author)
      other.state = state
      return result
    }
    const tree = () => ({ nodes: other.deps.nodes, state: other.state, put })
    Object.assign(this.peer, {
      lookup: (path) => lookUp(tree(), path),
      list: async ({ path }) => ({ entries: (await Array.fromAsync(pagesOf(tree(), path))).flat() }),
      locate: (directories) => locate(tree(), directories),
      store: async (all) =>
        all.map(() => fileOf(`${++this.storedFiles}`)).map((one) => ({ ...one, cid: `${one.cid}` })),
      commit: (changes) => commitChanges({ state: tree() }, changes),
    })
    this.rules = [rules]
    await other.edit([...'abc'].map((path) => ({ path, now: folder })))
    await this.start()
    for (const [path, text] of Object.entries(texts)) await this.write(path, text)
    await this.settle()
    return this
  }

  /** Has the other machine move some directories and make others, in one change. */
  async move(moves, made = []) {
    await this.other.writeOut()
    const tagAt = (path) => this.other.disk.get(path)?.tag
    const origins = new Map(Object.entries(moves).map(([path, to]) => [to, { path, tag: tagAt(path) }]))
    const edits = [...new Set([...Object.entries(moves).flat(), ...made])].map((path) => {
      const now = origins.has(path) || made.includes(path) ? folder : undefined
      return { path, before: tagAt(path), now, from: origins.get(path), isDistinct: true }
    })
    this.other.nowMs += 10
    await this.other.edit(edits)
  }

  async settle() {
    await this.fs.changed()
    assert.equal((await this.fs.committer.flush()).why, undefined)
  }

  /** The texts of the local files, by path. */
  get localFiles() {
    const top = join(this.directory, 'local')
    const files = fs.readdirSync(top, { recursive: true, withFileTypes: true }).filter((one) => one.isFile())
    const paths = files.map(({ parentPath, name }) => join(parentPath, name))
    return Object.fromEntries(paths.map((path) => [relative(top, path), fs.readFileSync(path, 'utf8')]))
  }

  /** Checks the local files, also after a restart, and that none was shared. */
  async expect(texts, { restarts = true } = {}) {
    await this.settle()
    assert.deepEqual([this.localFiles, this.storedFiles], [texts, 0])
    if (restarts) await (await this.start()).expect(texts, { restarts: false })
  }

  /** Runs a flush in which every rename after the first `count` fails, then restarts. False if none failed. */
  async crashAfter(count) {
    let left = count
    const failing = (owner, name, real = owner[name]) =>
      this.mock.method(owner, name, (...paths) => (left-- > 0 ? real(...paths) : assert.fail('crashed')))
    const mocks = [failing(fs, 'renameSync'), failing(fs.promises, 'rename')]
    syncBuiltinESMExports()
    await this.fs.changed()
    await this.fs.committer.flush()
    for (const { mock } of mocks) mock.restore()
    syncBuiltinESMExports()
    await this.start()
    return left < 0
  }
}
