// Which members vote and store records where some of them sleep, and the advice when too few are online.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ringOf, viewOf } from '../../../src/content/placement/ring.ts'
import {
  absenceAdvice,
  electorateOf,
  isAsleep,
  MachineLabels,
  recordOwners,
  recoveryAdvice,
} from '../../../src/content/records/strict/voting.ts'

const server = (peer, changes = {}) => ({
  peer,
  zone: '',
  capacity: 100,
  presence: 'always',
  liveness: 'dead',
  ...changes,
})
const laptop = (peer, changes = {}) => server(peer, { sleeps: true, presence: 'sometimes', ...changes })

function membershipOf(...members) {
  const view = viewOf(members)
  return { view: () => view, member: (peer) => members.find((member) => member.peer === peer) }
}

test('sleepers vote only if no member stays on', () => {
  const laptops = viewOf([laptop('a'), laptop('b')])

  assert.equal(electorateOf(laptops), laptops)
  assert.deepEqual(electorateOf(viewOf([laptop('a'), server('nas')])), viewOf([server('nas')]))
})

test('a member counts as asleep only if it is an offline sleeper without a vote', () => {
  const home = membershipOf(server('nas'), laptop('off'), laptop('on', { liveness: 'alive' }))

  assert.deepEqual(
    ['nas', 'off', 'on'].filter((peer) => isAsleep(home, peer)),
    ['off'],
  )
  assert.ok(!isAsleep(membershipOf(laptop('off'), laptop('other')), 'off'))
})

test('the owners of a partition include all of its voters, each once', () => {
  const view = viewOf([server('x'), server('y'), laptop('a'), laptop('b')])
  for (let partition = 0; partition < 20; partition++) {
    const expected = new Set([...ringOf(view).owners(partition, 2), 'x', 'y'])
    assert.deepEqual(recordOwners(view, partition, 2).toSorted(), [...expected].sort())
  }
})

test('a machine is called by its name only if that is unique, and long lists are cut', () => {
  const labels = new MachineLabels()
  labels.names = new Map(Object.entries({ a: 'nas', b: 'laptop', c: 'laptop' }))

  assert.equal(labels.list([...'abcdefgh']), 'nas, b, c, d, e, f, g, h')
  assert.equal(labels.list([...'abcdefghij']), 'nas, b, c, d, e, f, g, h and 2 more')
})

test('recovery suggests starting all machines only if there are several and all with space sleep', () => {
  const suggestsStart = (...members) => recoveryAdvice(viewOf(members)).startsWith('start all machines')

  assert.ok(suggestsStart(laptop('a'), server('empty', { capacity: 0 })))
  assert.ok(!suggestsStart(laptop('a')))
  assert.ok(!suggestsStart(laptop('a'), server('nas')))
})

test('the advice names the absent members, and the setting that would have avoided the wait', () => {
  const adviceFor = (absent, present) => {
    const deps = { membership: membershipOf(...absent, ...present), labels: new MachineLabels() }
    const peers = absent.map(({ peer }) => peer)
    return String(absenceAdvice(deps, peers))
  }
  const laptops = [laptop('a'), laptop('b')]

  assert.match(adviceFor([server('x'), server('y', { state: 'left' })], []), /^start x, or if it is gone/)
  assert.match(adviceFor([server('x', { liveness: 'alive' }), server('y')], []), /still lists x as online/)
  assert.match(adviceFor([server('x'), server('y', { presence: undefined })], []), /Writes do not wait/)
  assert.match(adviceFor([laptop('c')], laptops), /Machines that are often off count/)
  assert.match(adviceFor([server('x'), server('y')], laptops), /To let one machine take over/)
})
