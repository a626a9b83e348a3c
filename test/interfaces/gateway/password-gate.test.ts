// The limits on guessing a link's password hold whoever has entered it before.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { linkLimits } from '../../../src/peer/sharing/links/limits.ts'
import { hashed } from '../../../src/peer/sharing/links/link-table.ts'
import { PasswordGate } from '../../../src/peer/sharing/links/password-gate.ts'
import { VirtualClock } from '../../twins/clock.ts'

const link = { secret: 'secret', password: await hashed('sésame', seededRandom(1)) }

async function enteredByFriend() {
  const gate = new PasswordGate({ clock: new VirtualClock() })
  assert.equal(await gate.enter(link, 'sésame', 'friend'), 'open')

  return (password, client) => gate.enter(link, password, client)
}

for (const client of ['stranger', 'friend'])
  test(`over its limit, a ${client} gets the same answer for the right password`, async () => {
    const enter = await enteredByFriend()
    for (let guess = 0; guess < linkLimits.linkGuessesPerClient; guess++)
      assert.equal(await enter('typo', client), 'wrong')

    assert.deepEqual([await enter('typo', client), await enter('sésame', client)], ['busy', 'busy'])
    assert.equal(await enter('sésame'.normalize('NFD'), 'another'), 'open')
  })

test('the limit for all clients stops new ones, but not those who have entered', async () => {
  const enter = await enteredByFriend()
  for (let guess = 0; guess < linkLimits.linkGuesses; guess++) await enter('typo', `client ${guess}`)

  assert.deepEqual([await enter('typo', 'new'), await enter('sésame', 'new')], ['busy', 'busy'])
  assert.deepEqual([await enter('typo', 'friend'), await enter('sésame', 'friend')], ['wrong', 'open'])
})

test('parallel requests with the right password use up nothing', async () => {
  const enter = await enteredByFriend()
  const answers = await Promise.all(Array.from({ length: 200 }, () => enter('sésame', 'friend')))

  assert.deepEqual(new Set(answers), new Set(['open']))
})
