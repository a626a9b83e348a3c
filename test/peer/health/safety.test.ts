// The one-sentence safety verdict that `status` shows first.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { FolderCopies } from '../../../src/peer/findings/folder-copies.ts'
import { safetyOf } from '../../../src/peer/health/findings/verdict.ts'
import type { SafetyFacts } from '../../../src/peer/health/safety.ts'

const foldersOf = (is: FolderCopies['is'], copies: number, ...names: string[]) =>
  names.map((name) => ({ name, copies, is }))
const replicas = { pins: 1, heldBytes: 0, reservedBytes: 0, capacity: 1, driven: 1, underReplicated: 0 }
const well: SafetyFacts = {
  replicas,
  waiting: { pins: 0, reasons: [], unreached: [] },
  folders: foldersOf('safe', 3, 'photos', 'notes'),
  machines: 5,
}
const said = (facts: Partial<SafetyFacts>) => {
  const { ok, copying = false, message } = safetyOf({ ...well, ...facts })
  return `${ok ? (copying ? 'soon' : 'safe') : 'ILL'} ${message}`
}

test('the verdict names folders, and never calls content on one machine safe', () => {
  assert.equal(said({}), 'safe both folders are safe on 3 machines')
  const [photos, notes] = [foldersOf('safe', 2, 'photos'), foldersOf('copying', 1, 'notes')]
  assert.equal(said({ folders: photos, machines: 2 }), 'safe the folder photos is safe on 2 machines')
  assert.match(
    said({ machines: 1, folders: foldersOf('safe', 1, 'a', 'b', 'c') }),
    /^ILL all 3 folders are on this machine alone/,
  )
  assert.equal(said({ folders: [] }), 'safe every folder and pin has its copies')
  assert.match(said({ waiting: { ...well.waiting, isCopying: true } }), /^soon .* being copied/)
  assert.match(said({ folders: [], waiting: { ...well.waiting, isCopying: true } }), /^soon .* being copied/)
  for (const doubt of ['records', 'damage', 'silence'])
    assert.equal(safetyOf({ ...well, waiting: { ...well.waiting, doubt } }).unknown, true)
  assert.equal(said({ folders: [...photos, ...notes] }), 'soon the folder notes is being copied to other machines')
  const full = { pins: 2, reasons: [{ why: 'no room anywhere', pins: 2 }], unreached: [] }
  assert.match(said({ waiting: full }), /^ILL 2 pins have fewer copies/)
  assert.match(said({ waiting: { ...full, folders: 1 } }), /^ILL 1 pin and 1 folder have fewer copies/)
  assert.match(said({ waiting: full, isOnlyPrivateShort: true }), /^ILL 2 private folders have fewer copies/)
  assert.equal(
    said({ folders: [...photos, ...foldersOf('awaited', 1, 'notes')] }),
    'soon new content in notes is on this machine alone until another machine is online',
  )
  assert.match(
    said({ waiting: full, folders: foldersOf('awaited', 1, 'notes') }),
    /^ILL new content in notes is on this machine alone, and 2 pins have fewer copies/,
  )
  assert.match(said({ waiting: full, folders: foldersOf('alone', 1, 'notes') }), /^ILL the folder notes is on this/)
  assert.match(said({ folders: foldersOf('alone', 1, 'notes') }), /^ILL the folder notes is on this machine alone/)
})

test('the advice for a single copy depends on which machines could store another', () => {
  const advice = (folder: Partial<FolderCopies>, facts: Partial<SafetyFacts> = {}) =>
    safetyOf({ ...well, folders: [{ name: 'notes', copies: 1, is: 'alone', ...folder }], ...facts }).mend!
  const withLaptop = { machines: 1, withoutCapacity: ['laptop'] }
  for (const isSparse of [true, false]) {
    assert.match(advice({ isSparse }, { machines: 1 }), /^add a machine .* automatically$/)
    for (const facts of [{}, withLaptop]) {
      assert.match(advice({ isSparse }, facts), /^add a machine .* without --lean/)
      assert.match(advice({ isSparse }, { ...facts, isStorerAway: true }), /^start the machines/)
    }
  }
  const waiting = { pins: 1, reasons: [{ why: '', cause: 'members', copies: 1, pins: 1 }], unreached: [] }
  assert.match(advice({}, { ...withLaptop, folders: [], waiting }), /^add a machine .*capacity SIZE' on laptop/)
})

test('copies that absent machines track are reported as uncounted, not as missing', () => {
  const folders = foldersOf('unknown', 0, 'notes')
  for (const facts of [{}, { isStorerAway: true }, { isStorerAway: true, machines: 1 }]) {
    assert.match(said({ folders, ...facts }), /^soon the copies of the folder notes cannot be counted/)
    assert.equal(safetyOf({ ...well, folders, ...facts }).unknown, true)
  }
  assert.match(said({ folders, machines: 1 }), /^ILL the folder notes is on this machine alone/)
  assert.match(said({ folders, waiting: { ...well.waiting, isPartial: true } }), /^ILL so many machines are offline/)
})

test('a missing key is the verdict whatever else is pending, and names every folder', () => {
  const protections = ['docs', 'photos', undefined].map((folder) => ({
    cause: 'keyUnprinted',
    loss: 'machine',
    folder,
  }))
  const offline = { isOffline: true, folders: foldersOf('alone', 1, 'docs') }
  for (const facts of [{}, offline, { folders: foldersOf('copying', 1, 'docs') }])
    assert.match(
      said({ ...facts, protections }),
      /^ILL everything in docs, photos and 1 other private folder would be lost with this machine/,
    )
})

test('unshared files are reported, however many copies the rest of the folder has', () => {
  const withDisk = (disk: Partial<FolderCopies['disk']>) =>
    said({ folders: [{ name: 'photos', copies: 3, is: 'safe', disk: { state: 'watching', problems: [], ...disk } }] })
  assert.match(withDisk({ failure: 'the disk is full' }), /^ILL in the folder photos the disk is full/)
  assert.match(
    said({ folders: [{ name: 'a', copies: 3, is: 'safe', lostVersions: 1 }] }),
    /but some earlier versions in a/,
  )
  assert.match(withDisk({ state: 'paused' }), /but photos is paused here/)
  assert.match(
    withDisk({ problems: [{ path: 'a', why: 'no permission' }] }),
    /^ILL some files in photos cannot be shared/,
  )
  assert.match(withDisk({ problems: [{ path: 'lost+found', why: 'no permission' }] }), /^safe .*, but some files/)
  assert.match(withDisk({ localChanges: [{ path: 'a', change: 'deleted' }] }), /^safe .*, but local changes/)
})

test('the verdict counts content that has one copy and is not open here', () => {
  const reasons = [1, 2].map((copies) => ({ why: `${copies} copies`, cause: 'members', copies, pins: 3 }))
  for (const machines of [1, 2]) {
    const facts = { machines, folders: foldersOf('alone', 1, 'a', 'b') }
    assert.match(said(facts), /if its disk failed$/)
    assert.match(
      said({ ...facts, waiting: { pins: 6, reasons, unreached: [] } }),
      /if its disk failed; 3 other folders or pins have only one copy too$/,
    )
  }
})
