// The page's headlines for a status, and its answers by folder for a risk report.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { problemKinds } from '../../../src/api/alerts.ts'
import { headlinesOf, problemHeadline } from '../../../src/interfaces/page/headlines.js'
import { fatesOf } from '../../../src/interfaces/page/risk-folders.js'
import { causes } from '../../../src/peer/findings/causes.ts'

const viewer = { self: 'self', isAdmin: true, nameOf: () => 'nas' }
const report = { message: "see 'potluck status'", mend: "run 'potluck doctor'", folder: 'photos' }
const finding = (cause, more = {}) => ({ ...report, cause, level: causes[cause][0], ...more })

test('every problem and finding has a short headline and a button, and no command in its text', () => {
  for (const status of [
    ...problemKinds.map((kind) => ({ problems: [{ ...report, id: kind, kind }] })),
    ...Object.keys(causes).map((cause) => ({ findings: [finding(cause)] })),
  ]) {
    const [{ title, advice = '', way }] = Object.values(headlinesOf(status, viewer)).flat()
    assert.ok(title.length <= 60 && way, title)
    assert.doesNotMatch(title, /potluck|undefined/)
    assert.doesNotMatch(advice, /'potluck|undefined/)
  }
})

test('alike findings share a headline, and the problem of another machine names it', () => {
  const problems = [
    { ...report, id: 'kit-missing', kind: 'kit' },
    { ...report, id: 'other/catalog', kind: 'catalog', peerId: 'other' },
  ]
  const findings = [finding('single'), finding('single', { folder: 'notes' }), finding('keyUnprinted')]
  assert.deepEqual(
    headlinesOf({ problems, findings }, viewer).urgent.map(({ title }) => title),
    [
      'You need a recovery kit',
      'nas: The database of stored content is lost',
      'Only one copy of photos and 1 more folder',
    ],
  )
})

test('a folder comes back only if all of it is proven and no finding casts doubt on that', () => {
  const fate = (findings, more = {}) =>
    fatesOf({ findings, folders: [{ name: 'photos', holders: ['friend'], complete: true, ...more }] }).at(-1).fate
  const own = (kind, severity) => ({ kind, severity, folder: 'photos' })
  assert.equal(fate([]), 'back')
  assert.equal(fate([{ ...own('files', 'loss'), folder: 'films' }]), 'back')
  assert.equal(fate([], { complete: false }), 'unaffected')
  assert.equal(fate([own('soleReader', 'access')]), 'withKey')
  assert.equal(fate([own('soleReader', 'loss')]), 'locked')
  assert.equal(fate([own('files', 'loss'), own('soleReader', 'access')]), 'loss')
  assert.equal(fate([own('paused', 'unknown')]), 'unknown')
  assert.equal(fate([{ kind: 'unchecked', severity: 'unknown' }]), 'unknown')
  assert.equal(fate([{ kind: 'records', severity: 'unknown' }]), 'unknown')
  assert.equal(fate([{ kind: 'records', severity: 'unknown' }], { private: true }), 'back')
})

test("an open peer's incomplete pins are not called a folder", () => {
  const problem = { id: 'incomplete-pins', kind: 'lost', peerId: 'self', message: 'blocks are missing from 1 pin' }
  const { title } = problemHeadline(problem, { self: 'self', nameOf: String })

  assert.equal(title, 'Some pinned content is incomplete')
})
