// Finding a member by the name that a user typed, while names are still arriving.
import assert from 'node:assert/strict'
import test from 'node:test'
import { memberNamed } from '../../../src/peer/node/membership.ts'

test('an unknown name is denied only once every member has a name', () => {
  const all = Object.entries({ first: 'joined', second: 'joined', gone: 'left' })
  const members = { members: () => all.map(([peer, state]) => ({ peer, state })) }
  const names = new Map([['first', 'anna']])
  assert.throws(() => memberNamed(members, names, 'ben'), { code: 'REF_NOT_FOUND', message: /unless it is second,/ })
  names.set('second', 'ben')
  assert.equal(memberNamed(members, names, 'ben').peer, 'second')
  assert.throws(() => memberNamed(members, names, 'carl'), { message: /^'carl' is not a member;/ })
})
