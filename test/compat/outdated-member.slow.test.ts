// Real members of releases before 0.8.0 beside the present program. Anna and Ben are upgraded, and Carl is not.
// test/content/pool/outdated-member.test.ts shows in virtual time that nothing is released or expires.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Status } from '../../src/api/peer.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, Machine, MiB, randomText } from './old-cluster.ts'
import { ok, writeTree } from './peers.ts'

const capacity = 48 * MiB

async function upgradeProblems({ api }: Machine) {
  const { problems = [] } = (await api.status()) as Status
  return problems.filter(({ kind }) => kind === 'upgrade')
}

function untilAllAreAlive(machine: Machine) {
  return eventually(`${machine.name} sees all members`, async () => {
    const { lines } = await machine.run('members')
    assert.equal(lines.filter(({ liveness }) => liveness === 'alive').length, 3)
  })
}

async function mixedCluster(closing: AsyncDisposableStack, commit: string, ...carlsInvite: string[]) {
  const old = closing.use(await Program.open(closing.use(await installRelease(commit)).launch))
  const present = closing.use(await Program.open())
  const [anna, ben, carl] = ['anna', 'ben', 'carl'].map((name) => new Machine(name, old))
  await anna.join(undefined, capacity)
  await ben.join(anna, capacity)
  await carl.join(anna, capacity, ...carlsInvite)
  for (const machine of [anna, ben]) await untilAllAreAlive(machine)

  for (const machine of [anna, ben]) await machine.restart('SIGTERM', present)
  await eventually('Carl is named', async () => assert.equal((await upgradeProblems(anna)).length, 1))
  return { anna, ben, carl, old }
}

for (const [release, commit] of Object.entries({ '0.1.0': 'e252ece', '0.7.0': 'ef3b1aac' }))
  test(`a member on ${release} is answered and named, and stops strict writes until it is excluded`, {
    skip: await lacksRelease(commit),
  }, async () => {
    await using closing = new AsyncDisposableStack()
    const { anna, ben, carl, old } = await mixedCluster(closing, commit)
    for (const machine of [anna, ben, carl]) await untilAllAreAlive(machine)

    const [{ message, mend, peerId }] = await upgradeProblems(anna)
    assert.equal(peerId, carl.peer.peerId)
    assert.ok(message.includes(`runs potluck ${release}, and this cluster needs 0.8.0 or later`), message)
    assert.match(mend, /upgrade .* or stop/)
    assert.match((await anna.run('name', 'set', 'lock', 'refused', '--strict')).stderr, /UPGRADE_NEEDED/)
    await ok(anna, 'name', 'set', 'plain', 'written', '-w', 'all')

    await writeTree(old.directory, { photo: randomText(1000) })
    const { cid } = await ok(anna, 'add', old.path('photo'), '--wait', '3')
    assert.match(
      (await anna.run('pin', 'add', String(cid), '--offload')).stderr,
      /UPGRADE_NEEDED.*stays on this machine/,
    )

    // Each group has its own coordinator, so some of them would be Carl's. Release 0.1.0 ignores groups.
    await writeTree(anna.docs, { film: randomText(release === '0.1.0' ? 20 * MiB : MiB) })
    await ok(anna, 'folder', 'share', anna.docs, '--name', 'docs')
    await eventually('the folder has a second copy', async () =>
      assert.ok((await anna.folder()).replication!.copies >= 2),
    )

    await ok(anna, 'rotate', '--exclude', carl.peer.peerId)
    assert.deepEqual(await upgradeProblems(anna), [])
    await eventually('strict writes work', () => ok(anna, 'name', 'set', 'lock', 'written', '--strict'))
  })

test('a storage machine on 0.7.0 is named, and stops no strict write', {
  skip: await lacksRelease('ef3b1aac'),
}, async () => {
  await using closing = new AsyncDisposableStack()
  const { anna, carl } = await mixedCluster(closing, 'ef3b1aac', '--role', 'storage')
  await untilAllAreAlive(anna)

  assert.match((await upgradeProblems(anna))[0].message, /no copy of a private folder is released/)
  await ok(anna, 'name', 'set', 'lock', 'written', '--strict')

  await carl.peer.end('SIGTERM')
  await eventually('Carl is merely absent', async () => assert.deepEqual(await upgradeProblems(anna), []))
})
