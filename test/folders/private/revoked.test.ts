// A revoked reader keeps what it has, and fetches nothing more. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Pool } from '../../../src/content/pins/pool.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { Session } from '../../../src/network/exchange/fetch-session.ts'
import { fileOf, worldOf } from '../../content/pool/world.ts'

const { name } = poolFolder

for (const role of ['whole', 'lean'])
  test(`revoking a reader ends its transfers (${role})`, async (t) => {
    using world = await worldOf([{ role: 'whole' }, { role, capacity: 0 }], { isPrivate: true })
    const [owner, reader] = world
    const { call, cluster } = world
    const read = (path) =>
      Array.fromAsync(reader.program.peer.cat(`${name}/${path}`)).then(
        () => 'read',
        ({ code }) => code,
      )

    await call(owner.program.put('early', fileOf('early').bytes))
    await cluster.time.run(60_000)

    // Requests for the next file wait, as on a slow link.
    const late = fileOf('late', 200_000)
    const hidden = owner.program.folder.store.hide(late.cid)
    const waiting = []
    let sealed = late.cid
    const { want } = Session.prototype
    t.mock.method(Session.prototype, 'want', function (cid, ...rest) {
      const send = () => want.call(this, cid, ...rest)
      if (!owner.program.store.aliases.get(cid)?.hidden.equals(hidden)) return send()

      sealed = cid
      waiting.push(send)
    })
    await call(owner.program.put('late', late.bytes))
    await cluster.time.run(20_000)
    const running = read('late')
    await cluster.time.run(1_000)
    assert.ok(waiting.length > 0)

    // The groups go on naming the reader as a preferred holder, as they do until their records can be written.
    t.mock.method(Pool.prototype, 'resign', async () => {})
    await call(owner.program.peer.folders.revoke(name, reader.peer.peer))
    await cluster.time.run(1_000)
    t.mock.restoreAll()
    for (const send of waiting) send()
    await cluster.time.run(20_000)

    assert.deepEqual(await call(Promise.all([running, read('late'), read('early')])), [
      'ROLE_REFUSED',
      'ROLE_REFUSED',
      'read',
    ])
    assert.ok(!reader.holds(sealed) && !reader.program.folder.store.has(late.cid))

    await call(owner.program.peer.folders.grant(name, reader.peer.peer))
    await cluster.time.run(60_000)
    assert.equal(await call(read('late')), 'read')
  })
