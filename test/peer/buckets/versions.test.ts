// The bucket tree against a list that does what S3 specifies, and the rules of locks and lifecycle.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { dayMs } from '../../../src/base/quantities.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { KeyVersions } from '../../../src/folders/bucket/key-versions.ts'
import { expiryOf } from '../../../src/folders/bucket/lifecycle.ts'
import { annotated, protectionOf, unannotated } from '../../../src/folders/bucket/lock-rules.ts'
import { historyWithBucket } from '../../../src/folders/bucket/past.ts'
import { idFor, pathOfId } from '../../../src/folders/bucket/sequence.ts'
import { documentOf, documentPuts, settingsPuts } from '../../../src/folders/bucket/tree.ts'
import { emptyRegister, mayFollow, settingsKey, withCommit } from '../../../src/folders/commits/register.ts'
import { contentsSince } from '../../../src/folders/map/contents.ts'
import { decodeState, encodeState } from '../../../src/folders/map/encoding.ts'
import { emptyState, forgetVersions, joinStates } from '../../../src/folders/map/join.ts'
import { Nodes } from '../../../src/folders/map/nodes.ts'
import { purgeState, restoreState } from '../../../src/folders/map/restore.ts'
import { makeDraft } from '../../../src/folders/state/draft.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

const key = 'dir/key'
const names = key.split('/')
/** A file is known by its size. */
const fileOf = (size) => ({
  ...{ type: 'file', cid: Block.of(codecs.raw, Buffer.from(`${size}`)).cid },
  ...{ sizeBytes: size, dagBytes: size, mode: 0o644, mtimeMs: 1 },
})

class Folder {
  writer = new MemoryBlocks()
  nodes = new Nodes({ reader: this.writer, writer: this.writer })
  state = { ...emptyState, form: 3 }
  nowMs = 1e12

  async commit(plan, writer = 'a~12345678s') {
    this.nowMs += 10
    const puts = await plan(await this.versions())
    this.state = decodeState((await makeDraft(this, this.state, puts, { writer, nowMs: this.nowMs })).block.bytes)
  }

  versions = () => KeyVersions.of(this.nodes, this.state, key)
  all = async (after) => await Array.fromAsync((await this.versions()).all(after))
  set = (versioning) => this.commit(() => settingsPuts({ versioning, hasLock: false }))
  write = (size) => this.commit((versions) => versions.add(size ? fileOf(size) : undefined, unannotated, this.nowMs))
  sizeIn = async ({ top }) => (await this.nodes.shownAt(top, names))?.item.sizeBytes ?? 0

  async sizeAt(atMs, below = [], how = {}) {
    return await this.sizeIn(
      (await restoreState(this, this.state, below, { ...how, atMs, nowMs: this.nowMs, writer: 'a~r' })).state,
    )
  }

  async purge(below = []) {
    this.state = (await purgeState(this, this.state, below)).state
  }

  async forget(beforeMs = this.nowMs + 1) {
    this.state = await forgetVersions(this, this.state, beforeMs)
  }
}

test('versions follow the specification through edits on disks, purges and expiry, and another machine agrees', () => {
  const kinds = [
    'put',
    'put',
    'delete',
    'remove',
    'remove',
    'Enabled',
    'Suspended',
    'disk',
    'tag',
    'purge',
    'forget',
    'join',
  ]
  const steps = fc.array(fc.tuple(fc.constantFrom(...kinds), fc.nat(3)), { minLength: 15, maxLength: 30 })
  return fc.assert(
    fc.property(steps, async (steps) => {
      const folder = new Folder()
      await folder.write(1_000)
      await folder.set('Enabled')
      let [model, isSuspended, isStored, other] = [[{ size: 1_000, isNull: true, tags: [] }], false, false, emptyState]
      for (const [at, [kind, pick]] of steps.entries()) {
        const [size, chosen] = [at + 1, (await folder.all())[pick]]
        const found = (versions) => versions.find(chosen.isNull ? 'null' : chosen.id)
        if (kind === 'put' || kind === 'delete') {
          model = model.filter(({ isNull }) => !(isNull && isSuspended))
          model.unshift({ size: kind === 'put' ? size : 0, isNull: isSuspended, tags: [] })
          await folder.write(model[0].size)
          isStored = true
        } else if (kind === 'remove' && chosen) {
          await folder.commit(async (versions) => await versions.remove(await found(versions)))
          model.splice(pick, 1)
        } else if (kind === 'tag' && chosen) {
          model[pick].tags = [{ name: 'step', value: `${at}` }]
          await folder.commit(async (versions) =>
            versions.update({ ...(await found(versions)), tags: model[pick].tags }),
          )
        } else if (kind === 'disk' && isStored && (pick > 0 || model[0]?.size)) {
          await folder.commit(() => [{ names, item: pick > 0 ? fileOf(size) : undefined }], 'a~1')
          model.unshift({ size: pick > 0 ? size : 0, isNull: false, tags: [] })
          isStored = false
        } else if (kind === 'Enabled' || kind === 'Suspended') {
          await folder.set(kind)
          isSuspended = kind === 'Suspended'
        } else if (kind === 'join') other = await joinStates(folder, other, folder.state)
        else if (kind === 'purge' || kind === 'forget') await folder[kind]()
        const all = await folder.all()
        assert.deepEqual(
          all.map(({ content, isNull, tags }) => ({ size: content.sizeBytes, isNull, tags })),
          model,
        )
        assert.equal(await folder.sizeIn(folder.state), model[0]?.size ?? 0)
        if (all[pick]) assert.deepEqual(await folder.all(all[pick].isNull ? 'null' : all[pick].id), all.slice(pick + 1))
      }
      assert.deepEqual(encodeState(await joinStates(folder, other, folder.state)), encodeState(folder.state))
    }),
    { numRuns: Number(process.env.POTLUCK_TEST_RUNS ?? 40) },
  )
})

test('versions are not thinned, and are restored and listed after their row has lost them', async () => {
  const folder = new Folder()
  await folder.set('Enabled')
  const startMs = folder.nowMs
  for (let size = 1; size <= 130; size++) await folder.write(size)
  const all = await folder.all()
  assert.deepEqual(
    all.map(({ content }) => content.sizeBytes),
    Array.from({ length: 130 }, (_, at) => 130 - at),
  )
  assert.deepEqual(await folder.all(all[70].id), all.slice(71))
  await folder.commit(() => [{ names, item: undefined }])
  assert.equal(await folder.sizeAt(folder.nowMs), 0)
  const { state } = folder
  for (const lose of [() => {}, () => folder.purge(), () => folder.forget()]) {
    folder.state = state
    await lose()
    for (const below of [[], ['dir'], names]) assert.equal(await folder.sizeAt(startMs + 75, below), 7)
    assert.equal(await folder.sizeAt(startMs + 1_305), 130)
    assert.equal(await folder.sizeAt(startMs + 75, ['di']), 0)
    const history = await historyWithBucket(folder.nodes, folder.state, { most: 1_000, names })
    assert.equal(history.filter(({ cid }) => cid).length, 130)
  }
})

test('a deleted version has a whole retention period from its deletion, unless it is purged', async () => {
  const folder = new Folder()
  const has = async () =>
    (await Array.fromAsync(contentsSince(folder.nodes, undefined, folder.state))).some((cid) =>
      cid.equals(fileOf(1).cid),
    )
  await folder.set('Enabled')
  await folder.write(1)
  const thenMs = folder.nowMs
  await folder.write(2)
  folder.nowMs += 100 * dayMs
  await folder.commit(async (versions) => await versions.remove((await folder.all())[1]))
  await folder.forget(folder.nowMs)
  await folder.purge(['other'])
  assert.deepEqual([await has(), await folder.sizeAt(thenMs)], [true, 1])
  const { state } = folder
  for (const free of [() => folder.purge(['dir']), () => folder.forget()]) {
    folder.state = state
    await free()
    assert.equal(await has(), false)
  }
})

test('changes on a disk are versions whose IDs stay, also of an object from before versioning', async () => {
  const folder = new Folder()
  const listed = async () => (await folder.all()).map(({ id, isNull, content }) => [content.sizeBytes, isNull || id])
  for (const size of [1, 2]) await folder.commit(() => [{ names, item: fileOf(size) }], 'a~1')
  await folder.set('Enabled')
  let before = await listed()
  assert.deepEqual(before, [[2, true]])
  for (const size of [3, 4, 0]) {
    await folder.commit(() => [{ names, item: size ? fileOf(size) : undefined }], 'a~1')
    const [latest, ...rest] = await listed()
    assert.deepEqual([latest[0], rest], [size, before])
    before = [latest, ...rest]
  }
  assert.equal((await folder.all(before[1][1])).length, 2)
  for (; before.length > 0; before.shift()) {
    await folder.commit((versions) => versions.remove(versions.latest))
    assert.deepEqual(await listed(), before.slice(1))
  }
})

test('undoing the deletion of all versions brings back the newest', async () => {
  const folder = new Folder()
  await folder.set('Enabled')
  for (const size of [1, 2, 3]) await folder.write(size)
  for (const _ of [3, 2, 1]) await folder.commit((versions) => versions.remove(versions.latest))
  assert.equal(await folder.sizeAt(folder.nowMs - 1, [], { deletedOnly: true }), 3)
  assert.equal(await folder.sizeAt(folder.nowMs - 1), 1)
})

test('the paths of versions sort as their numbers do', async () => {
  const [number, pathOf] = [fc.oneof(fc.nat(2_000), fc.nat()), (number) => pathOfId(idFor(number, '')).join('/')]
  await fc.assert(fc.property(number, number, (a, b) => assert.equal(pathOf(a) < pathOf(b), a < b)))
})

test('a document replaces a longer one whole', async () => {
  const folder = new Folder()
  for (const content of [Buffer.alloc(70_000, 'abc'), Buffer.alloc(32_768, 'de'), Buffer.alloc(0), undefined]) {
    await folder.commit(() => documentPuts('cors', content))
    assert.deepEqual(await documentOf(folder.nodes, folder.state, 'cors'), content)
  }
})

test('no requests end a lock early, unless an admin bypasses governance mode', async () => {
  const retention = fc.record({ mode: fc.constantFrom('GOVERNANCE', 'COMPLIANCE'), untilMs: fc.nat(200) })
  const request = fc.record({ retention: fc.option(retention), hold: fc.constantFrom('ON', 'OFF', undefined) })
  const requests = fc.array(fc.tuple(request, fc.boolean(), fc.boolean()))
  const at = (nowMs, isAdmin, bypasses) => ({
    nowMs,
    maxMs: 150,
    hasPassed: ({ untilMs }) => untilMs <= nowMs,
    isAdmin,
    bypasses,
  })
  await fc.assert(
    fc.property(retention, requests, ({ mode }, requests) => {
      let version = annotated(unannotated, { retention: { mode, untilMs: 100 }, hold: 'ON' }, at(0))
      for (const [request, isAdmin, bypasses] of requests)
        try {
          version = annotated(version, request, at(10, isAdmin, bypasses && (mode === 'COMPLIANCE' || !isAdmin)))
        } catch (error) {
          assert.match(error.code, /^LOCK/)
        }
      assert.ok(version.hold === 'ON' || requests.some(([, isAdmin]) => isAdmin))
      const unheld = { ...version, hold: 'OFF' }
      assert.ok(protectionOf(unheld, at(99, false, true)))
      assert.equal(protectionOf(unheld, at(99, true, true)) === undefined, mode === 'GOVERNANCE')
      assert.equal(protectionOf(unheld, at(160)), undefined)
    }),
  )
})

test('a lifecycle rule applies only to what all of its filter matches', () => {
  const tags = [{ name: 'a', value: '1' }]
  const rule = {
    id: 'r',
    isEnabled: true,
    prefix: 'logs/',
    tags,
    sizeAbove: 1,
    sizeBelow: 3,
    expireDays: 2,
    noncurrentDays: 5,
    noncurrentKept: 1,
  }
  const object = { key: 'logs/x', sizeBytes: 2, tags, writtenMs: 1, noncurrentMs: 10 * dayMs + 1, rank: 0 }
  const dayOf = (change, rules = [rule]) => (expiryOf(rules, { ...object, ...change })?.untilMs ?? 0) / dayMs
  assert.deepEqual([dayOf({}), dayOf({ rank: 2 }), dayOf({}, [rule, { ...rule, expireDays: 1 }])], [3, 16, 2])
  for (const other of [
    { key: 'log' },
    { sizeBytes: 1 },
    { sizeBytes: 3 },
    { tags: [{ name: 'a', value: '2' }] },
    { rank: 1 },
    { isMarker: true },
  ])
    assert.equal(dayOf(other), 0, JSON.stringify(other))
  assert.equal(dayOf({}, [{ ...rule, isEnabled: false }]), 0)
})

test('no commit follows a change of the settings that its author had not seen', () => {
  const commit = (writer, key) => ({ writer, count: 1, base: new Map(), era: 0, keys: [key], manifests: [] })
  const follows = (key) => mayFollow(withCommit(emptyRegister, commit('a', key)), commit('b', 'object'))
  assert.deepEqual([follows('other'), follows(settingsKey)], [true, false])
})
