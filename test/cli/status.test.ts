// The short output of `potluck status`, which says whether all data is safe.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Status } from '../../src/api/peer.ts'
import { shortText } from '../../src/cli/commands/status.ts'

const store = { blocks: 1, bytes: 2_048, inlineBytes: 0, fileBytes: 2_048, referencedBytes: 0, pins: 1 }
const offline: Status = { version: '1', home: '/srv/potluck', running: false, store }
const replicas = { pins: 1, heldBytes: 2_048, reservedBytes: 0, capacity: 1_048_576, driven: 1, underReplicated: 0 }
const online: Status = {
  ...offline,
  running: true,
  name: 'laptop',
  members: 3,
  membersAlive: 2,
  membersAway: ['nas'],
  replicas: { ...replicas, bytesToHandOver: 0 },
  safety: { check: 'copies', ok: true, message: 'every folder and pin has its copies' },
  reachability: { kind: 'direct', addresses: [], relays: [], mapped: false, why: 'others reach this machine directly' },
}

test('the status of a healthy member has five lines, with the verdict first', () => {
  assert.deepEqual(shortText(online).split('\n'), [
    'safe: every folder and pin has its copies',
    '2 of 3 machines are online; nas is offline',
    'laptop keeps 2.0 KiB for others, of the 1 MiB that it offers',
    'others reach this machine directly',
    "more: 'potluck doctor', 'potluck status --verbose'",
  ])
})

test('unsafe data is reported first and prominently, with what to do', () => {
  const safety = { check: 'copies', ok: false, message: '3 pins are on one machine alone', mend: 'invite another' }
  const lines = shortText({ ...online, safety, troubles: ['attic runs twice'] }).split('\n')
  assert.deepEqual(lines.slice(0, 3), [
    'NOT SAFE: 3 pins are on one machine alone',
    '  invite another',
    'attic runs twice',
  ])
})

test('a non-member reports no copies, and a stopped machine says how to start it', () => {
  const hub = { ...online, safety: undefined, members: 0, replicas: undefined }
  assert.equal(shortText(hub).split('\n')[0], 'laptop has stored 2.0 KiB')
  assert.match(shortText(offline), /2\.0 KiB .*\/srv\/potluck\nno peer is running: start one/)
})

test('a machine whose leave was interrupted says so', () => {
  assert.match(shortText({ ...online, leaving: true }), /this machine is leaving.*'potluck leave'/)
})

test('only on a terminal, status adds what the machine holds in all, also in the units of the page', () => {
  const status = { ...online, store: { ...store, bytes: 3_145_728 } }
  assert.match(
    shortText(status, { isTerminal: true }),
    /that it offers\n {2}with what was added .* 3\.0 MiB \(3\.1 MB\) in all\n/,
  )
  assert.equal(shortText(status), shortText(online))
  assert.equal(shortText(online, { isTerminal: true }), shortText(online))
})

test('an open peer shows its pins, its peers and what it has served', () => {
  const open: Status = { ...offline, running: true, network: 'open', name: 'desk', connections: 2, bytesSent: 3_072 }
  assert.deepEqual(shortText(open).split('\n').slice(0, 2), [
    'desk is in the open network, and offers 1 pin to anybody; it has stored 2.0 KiB',
    '2 peers connected, 3.0 KiB served since the start',
  ])
})
