// Whether a path counts as changed, which attributes its item gets, and when a remote change may replace or remove it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  isRacy,
  isSameContent,
  isSameItem,
  isSameStat,
  isShifted,
  isUntouched,
  itemOf,
  ownersMode,
  stepTo,
  unappliedOf,
} from '../../../src/folders/disk/decide.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'

const hourMs = 3_600_000
const timeMs = 100 * hourMs + 123
const disk = { modes: true, timeStepMs: 1, earliestMs: 1_000, latestMs: 1_000 * hourMs }
const fat = { ...disk, modes: false, timeStepMs: 10 }

const contentOf = (text) => ({ cid: { text, equals: (other) => other.text === text } })
const file = (text, changes = {}) => ({ type: 'file', ...contentOf(text), mode: 0o644, mtimeMs: timeMs, ...changes })
const link = (text) => ({ type: 'link', ...contentOf(text) })
const folder = (mode = 0o755) => ({ type: 'folder', mode })

const statWith = (changes = {}) => ({
  kind: 'file',
  sizeBytes: 1,
  mode: 0o644,
  mtimeMs: timeMs,
  changedMs: 5,
  fingerprint: 'print',
  inode: 1,
  ...changes,
})
const indexed = (item, stat = {}) => ({ tag: 'old', item, stat: statWith({ kind: item.type, ...stat }) })

test('any difference in the stat counts as a touch', () => {
  const changes = { kind: 'link', sizeBytes: 2, mode: 0o600, changedMs: 6, fingerprint: 'other', journal: 'log' }

  assert.ok(isUntouched(statWith(), statWith()))
  for (const [name, value] of Object.entries(changes))
    assert.ok(!isUntouched(statWith(), statWith({ [name]: value })), name)
})

test('eviction to the cloud is no touch, unless the file was due to be read again', () => {
  const evicted = statWith({ isPlaceholder: true, changedMs: 6 })

  assert.ok(isUntouched(statWith(), evicted))
  assert.ok(!isUntouched(statWith({ changedMs: 0 }), evicted))
})

test('a large file ID is compared exactly, unless the disk has no stable IDs', () => {
  const isSameFile = (before, after, fingerprint = 'print') =>
    isUntouched(statWith({ inode: before, fingerprint }), statWith({ inode: after, fingerprint }))
  const large = 2n ** 60n

  assert.ok(isSameFile(large, large))
  assert.ok(!isSameFile(large, large + 1n))
  assert.ok(isSameFile(large, large + 1n, '-print'))
})

test('a missing path equals only a missing path', () => {
  assert.ok(isSameStat(undefined, undefined))
  assert.ok(isSameStat(statWith(), statWith()))
  assert.ok(!isSameStat(statWith(), undefined))
  assert.ok(!isSameStat(undefined, statWith()))
})

test('a fresh file is read again if the disk has coarse times, or it is a database with a log', () => {
  const { racyMarginMs } = diskLimits
  const isRacyAt = (ageMs, timeStepMs, stat = {}) => isRacy(statWith(stat), { timeStepMs }, timeMs + ageMs)

  assert.ok(isRacyAt(2 * racyMarginMs - 1, racyMarginMs))
  assert.ok(!isRacyAt(2 * racyMarginMs, racyMarginMs))
  assert.ok(!isRacyAt(0, racyMarginMs, { kind: 'folder' }))
  assert.ok(!isRacyAt(0, 1))
  assert.ok(isRacyAt(0, 1, { journal: 'log' }))
})

test('an item keeps its indexed mode unless the user has changed the mode on a disk that stores it', () => {
  const entry = indexed(file('a', { mode: 0o044 }), { mode: 0o444 })
  const modeOf = (before, mode, volume) => itemOf(before, statWith({ mode }), contentOf('a'), volume).mode

  assert.equal(modeOf(entry, 0o444, disk), 0o044)
  assert.equal(modeOf(entry, 0o600, disk), 0o600)
  assert.equal(modeOf(entry, 0o777, fat), 0o044)
  assert.equal(modeOf(undefined, 0o777, fat), 0o644)
  assert.equal(modeOf(undefined, 0o700, fat), 0o600)
})

test('an item of another kind inherits nothing from the entry that it replaces', () => {
  const entry = indexed(file('a'))

  assert.deepEqual(itemOf(entry, statWith({ kind: 'folder', mode: 0o777 }), undefined, fat), folder(0o755))
  assert.equal(itemOf(entry, statWith({ kind: 'link' }), contentOf('a'), disk).type, 'link')
})

/** Whether a file whose time on the disk has become `nowMs` keeps the time in the index. */
function keepsTime(nowMs, { volume = disk, indexedMs = timeMs, text = 'a', stat = {} } = {}) {
  const entry = indexed(file('a', { mtimeMs: indexedMs }), { mtimeMs: 7, ...stat })
  return itemOf(entry, statWith({ mtimeMs: nowMs }), contentOf(text), volume).mtimeMs === indexedMs
}

test('unchanged content keeps its time if the disk or an archive has only rounded it', () => {
  assert.ok(keepsTime(timeMs + 9, { volume: fat }))
  assert.ok(!keepsTime(timeMs + 10, { volume: fat }))
  assert.ok(keepsTime(12_000, { indexedMs: 10_001 }))
  assert.ok(!keepsTime(12_000, { indexedMs: 10_000 }))
  assert.ok(!keepsTime(12_000, { indexedMs: 10_001, text: 'edited' }))
})

test('a file keeps its time if the disk cannot store it, its stat has the same time, or a checkpoint changed it', () => {
  assert.ok(keepsTime(timeMs, { indexedMs: disk.earliestMs - 1 }))
  assert.ok(keepsTime(7, { text: 'edited' }))
  assert.ok(keepsTime(timeMs + 5, { stat: { journal: 'log' } }))
})

test('a change of the time zone is ignored only on a disk like FAT', () => {
  const shiftedMs = 101 * hourMs + 120

  assert.ok(keepsTime(shiftedMs, { volume: fat }))
  assert.ok(!keepsTime(shiftedMs, { volume: { ...fat, modes: true } }))
  assert.ok(!keepsTime(shiftedMs, { volume: { ...fat, timeStepMs: 1 } }))
})

test('a time zone shifts a time by whole quarters of an hour, and by at most 26 hours', () => {
  const isShift = (byMs) => isShifted(100 * hourMs, 100 * hourMs + byMs)

  for (const byMs of [hourMs / 4, -hourMs, 26 * hourMs, hourMs + 1_990]) assert.ok(isShift(byMs), `${byMs}`)
  for (const byMs of [0, 26.25 * hourMs, hourMs + 2_000, hourMs + 1]) assert.ok(!isShift(byMs), `${byMs}`)
})

test('a date or mode that a received file did not get is reported', () => {
  const lossesOf = (item, volume = disk) => unappliedOf(item, statWith(), volume)

  for (const mtimeMs of [disk.earliestMs, disk.latestMs]) assert.deepEqual(lossesOf(file('a', { mtimeMs })), [])
  assert.deepEqual(lossesOf(file('a', { mtimeMs: disk.latestMs + 1, mode: 0o600 })), ['date', 'mode'])
  assert.deepEqual(lossesOf(file('a', { mode: 0o600 }), fat), [])
  assert.deepEqual(lossesOf(folder()), [])
})

test('a received item is readable by its owner, and never setuid', () => {
  assert.equal(ownersMode(file('a', { mode: 0o4000 })), 0o400)
  assert.equal(ownersMode(folder(0)), 0o500)
})

test('items are the same only with the same type, content, mode and time', () => {
  const items = [folder(), folder(0o644), link('a'), link('b')]
  items.push(file('a'), file('b'), file('a', { mode: 0o600 }), file('a', { mtimeMs: 0 }))

  for (const a of items) for (const b of items) assert.equal(isSameItem(a, { ...b }), a === b)
})

test('only files or links with the same CID have the same content', () => {
  assert.ok(isSameContent(file('a'), file('a', { mode: 0o600 })))
  for (const other of [file('b'), link('a'), folder()]) assert.ok(!isSameContent(file('a'), other))
  assert.ok(!isSameContent(folder(), folder()))
})

test('a remote deletion removes only a path that is indexed and unchanged', () => {
  const entry = indexed(file('a'))

  assert.equal(stepTo({}, entry, statWith()), 'remove')
  assert.equal(stepTo({}, entry, statWith({ changedMs: 6 })), 'scan')
  assert.equal(stepTo({}, undefined, statWith()), 'none')
  assert.equal(stepTo({}, entry, undefined), 'none')
})

test('a changed mode delays a deletion, except that of a directory without a version', () => {
  const stepFor = (item, tag) => stepTo({}, { ...indexed(item), tag }, statWith({ kind: item.type, mode: 0o700 }))

  assert.equal(stepFor(folder(), undefined), 'remove')
  assert.equal(stepFor(folder(), 'old'), 'scan')
  assert.equal(stepFor(file('a'), undefined), 'scan')
})

test('a remote version never overwrites a local change that has not been scanned', () => {
  const entry = indexed(file('a'))
  const wanted = { item: file('b'), tag: 'new' }

  assert.equal(stepTo(wanted, entry, statWith()), 'replace')
  assert.equal(stepTo(wanted, undefined, undefined), 'put')
  assert.equal(stepTo(wanted, entry, statWith({ sizeBytes: 2 })), 'scan')
  assert.equal(stepTo(wanted, entry, undefined), 'scan')
  assert.equal(stepTo(wanted, undefined, statWith()), 'scan')
  assert.equal(stepTo(wanted, undefined, statWith({ kind: 'folder' })), 'scan')
})

test('a path that already has the wanted content is not written again', () => {
  const entry = indexed(file('a'))

  assert.equal(stepTo({ item: file('a'), tag: 'old' }, entry, statWith()), 'none')
  assert.equal(stepTo({ item: file('a'), tag: 'new' }, entry, statWith()), 'adjust')
  assert.equal(stepTo({ item: folder(), tag: 'new' }, undefined, statWith({ kind: 'folder' })), 'adjust')
})
