// Which access keys have the rights of an admin.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasAdminRights } from '../../../src/peer/access-keys/grant.ts'
import { temporary } from '../library/peers.ts'

test("a new key has an admin's rights only if it was made for that", async () => {
  await using peer = await temporary()
  const made = [await peer.keys.create('plain'), await peer.keys.create('governor', { admin: true })]

  assert.deepEqual(
    made.map(({ countsAsAdmin }) => countsAsAdmin),
    [undefined, true],
  )
})

test("a key is an admin's only if nobody else can know its secret", () => {
  for (const [expected, key, maker, standing, memberUntilMs] of [
    [true, {}, 'admin', 'admin', 0],
    [true, {}, 'admin', 'storage', 0],
    [true, {}, 'admin', 'forgotten', 4],
    [false, {}, 'admin', 'forgotten', 6],
    [false, {}, 'admin', 'member', 0],
    [false, { folders: ['a'] }, 'admin', 'admin', 0],
    [false, { isReadOnly: true, isAppendOnly: true }, 'admin', 'admin', 0],
    [false, { isKept: true }, 'admin', 'admin', 0],
    [false, { isDevice: true }, 'admin', 'admin', 0],
    [true, { isAdmin: true, folders: ['a'] }, 'admin', 'member', 0],
    [false, { isAdmin: true }, 'member', 'admin', 0],
  ]) {
    const machines = new Map(Object.entries({ anna: { standing: maker }, ben: { standing, memberUntilMs } }))
    assert.equal(
      hasAdminRights({ machines }, { key, maker: 'anna', atMs: 5 }),
      expected,
      JSON.stringify([key, standing]),
    )
  }
})
