// `wait` and `risk` are views of the findings of `status`, and contradict it in neither direction.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { findingsOf } from '../../../../src/peer/health/findings/list.ts'
import { safetyOf } from '../../../../src/peer/health/findings/verdict.ts'
import { waitReasonsOf } from '../../../../src/peer/health/findings/views.ts'
import { withListed } from '../../../../src/peer/health/risk/listed.ts'

const rarely = (value, otherwise?) => fc.constantFrom(otherwise, otherwise, otherwise, otherwise, value)
const file = { path: 'a', why: 'unreadable', change: 'added', reason: 'different' }
const ofDisk = fc.record({
  state: rarely('paused', 'watching'),
  failure: rarely('the disk is full'),
  problems: rarely([file], []),
  localChanges: rarely([file]),
  held: rarely({ files: 1, reasons: [file], paths: [file] }),
})
const mount = { name: 'docs', path: '/m', staged: 1, open: 0 }
const blocking = fc.record({
  unopened: rarely([{ name: 'photos', why: 'no disk' }]),
  revoked: rarely(['notes']),
  mounts: fc.oneof(rarely([mount]), rarely([{ ...mount, stagedWhy: 'no room' }])),
  protections: rarely([{ cause: 'lock' }]),
  exclusion: rarely({ what: 'it was forgotten', mend: 'join again' }),
})
const factsOf = (disk, more) => ({
  ...{ replicas: {}, waiting: { pins: 0, reasons: [], unreached: [] }, machines: 2, ...more },
  folders: [{ name: 'docs', copies: 2, is: 'safe', disk }],
})
const here = { targets: new Set(['self']), isSelfLost: true, isPartOfZoneReport: false }

test('with proven copies, wait and risk find something exactly if status is not plainly safe', async () => {
  await fc.assert(
    fc.property(ofDisk, blocking, (disk, more) => {
      const facts = factsOf(disk, more)
      const isSafe = safetyOf(facts).message === 'the folder docs is safe on 2 machines'
      assert.equal(waitReasonsOf(findingsOf(facts)).length === 0, isSafe)
      assert.equal(withListed([], findingsOf(facts), here).length === 0, isSafe)
    }),
    { numRuns: 500 },
  )
})

test('status is not ok if risk finds a loss, unless that is about to end by itself', async () => {
  await fc.assert(
    fc.property(ofDisk, blocking, (disk, more) => {
      const facts = factsOf(disk, more)
      const risks = withListed([], findingsOf(facts), here)
      if (risks.some(({ severity, kind }) => severity === 'loss' && kind !== 'staged'))
        assert.equal(safetyOf(facts).ok, false)
    }),
    { numRuns: 500 },
  )
})

test('files that cannot be read are a risk whichever machine is asked about, and are named once', () => {
  const risks = (away, detailed = []) => {
    const facts = factsOf(undefined, { lost: [{ name: 'photos', files: 1, paths: ['a'], away }] })
    return withListed(detailed, findingsOf(facts), { ...here, isSelfLost: false })
  }
  const named = { kind: 'files', folder: 'photos', items: ['a'] }
  assert.partialDeepStrictEqual(risks([]), [{ ...named, severity: 'loss', unreadable: true }])
  assert.partialDeepStrictEqual(risks(['nas']), [{ severity: 'unknown', obstacles: [{ peerId: 'nas' }] }])
  assert.equal(risks(['nas'], [{ ...named, severity: 'unknown', obstacles: [] }]).length, 1)
})
