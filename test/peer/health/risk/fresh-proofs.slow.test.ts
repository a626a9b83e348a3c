// `risk` and `stop --check` notice blocks that have vanished from the other machine's disk since its last audit.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import test from 'node:test'
import type { RiskReport } from '../../../../src/api/risk.ts'
import { bytesOf, clusterOf, eventually, type Machine, MiB, proven } from '../../../twins/cluster.ts'

const atRisk = ({ findings }: RiskReport, kind: string) => findings.filter((finding) => finding.kind === kind)

const contents = {
  'a small pin': { kind: 'pins', add: (at: Machine) => at.peer.add(bytesOf(40_000, 1), { wait: 2 }) },
  'a pin of many blocks': { kind: 'pins', add: (at: Machine) => at.peer.add(bytesOf(12 * MiB, 2), { wait: 2 }) },
  'a folder': { kind: 'files', add: (at: Machine) => share(at, {}) },
  'a private folder': { kind: 'files', add: (at: Machine) => share(at, { private: true }) },
}

async function share(at: Machine, options: object): Promise<void> {
  at.write('photos/large.jpg', bytesOf(6 * MiB, 3))
  await at.peer.folders.share(at.at('photos'), options)
  await proven(at, 'photos', 2, 1)
}

/** Deletes one block of content behind the peer's back. */
function loseBlock(machine: Machine): void {
  const [largest] = machine.blockFiles().sort((a, b) => readFileSync(b).length - readFileSync(a).length)
  rmSync(largest)
}

const house = () =>
  clusterOf([
    { name: 'laptop', zone: 'home' },
    { name: 'attic', zone: 'cabin' },
  ])

for (const [what, { kind, add }] of Object.entries(contents))
  for (const zone of [undefined, 'home'])
    test(`one lost block of ${what} is found when asking about ${zone ? 'a zone' : 'this machine'}`, async () => {
      await using machines = await house()
      const [laptop, attic] = machines
      await add(laptop)
      const risk = () => laptop.peer.overview.risk(undefined, { zone })
      await eventually('it is proven', async () => atRisk(await risk(), kind).length === 0)
      const { sampled } = await risk()
      assert.ok(sampled.copies > 0 && sampled.blocks >= attic.blockFiles().length)

      loseBlock(attic)
      const [finding] = atRisk(await risk(), kind)
      assert.equal(finding?.severity, 'unknown')
      // The holder may have begun its repair before the report is finished.
      assert.match(
        finding.obstacles.map(({ machine, reason }) => `${machine} ${reason}`).join(),
        /^attic (unproven|copying)/,
      )

      await eventually('the failed audit has led to a repair', async () => atRisk(await risk(), kind).length === 0)
    })

test('one intact copy is enough, and stop --check refuses without one', async () => {
  await using machines = await clusterOf([{}, {}, {}])
  const [asker, doomed, third] = machines
  const addPin = (seed: number) => asker.peer.add(bytesOf(40_000, seed), { wait: 3 })
  const loseAll = (machine: Machine) => machine.blockFiles().map((path) => rmSync(path))

  await addPin(1)
  loseAll(third)
  assert.deepEqual(atRisk(await doomed.peer.overview.risk(), 'pins'), [])

  await addPin(2)
  loseAll(third)
  loseAll(asker)
  const { reasons } = await doomed.peer.stopCheck()
  assert.ok(reasons.some(({ kind }) => kind === 'content'))
})

test('a question about another machine audits the survivor', async () => {
  await using machines = await clusterOf([{ copies: 2 }, { copies: 2 }, { copies: 2, capacity: 0 }])
  const [, survivor, asker] = machines
  await asker.peer.add(bytesOf(40_000, 1), { wait: 2 })
  assert.deepEqual(atRisk(await survivor.peer.overview.risk('m2'), 'pins'), [])
  assert.deepEqual(atRisk(await asker.peer.overview.risk('m0'), 'pins'), [])

  loseBlock(survivor)
  assert.equal(atRisk(await asker.peer.overview.risk('m0'), 'pins').length, 1)
})

test('a machine without a copy finds one lost block among many', async () => {
  await using machines = await clusterOf([{ copies: 2 }, { copies: 2 }, { copies: 2, capacity: 0 }])
  const [doomed, survivor, asker] = machines
  for (let file = 0; file < 60; file++) doomed.write(`site/notes/${file}.txt`, bytesOf(100, file + 1))
  doomed.write('site/media/film.mov', bytesOf(12 * MiB, 99))
  await doomed.peer.add(doomed.at('site'), { wait: 2 })
  const risk = () => asker.peer.overview.risk('m0')

  await eventually('it is proven', async () => atRisk(await risk(), 'pins').length === 0)
  assert.ok((await risk()).sampled.blocks >= 72)

  loseBlock(survivor)
  assert.equal(atRisk(await risk(), 'pins').length, 1)
  assert.deepEqual(asker.blockFiles(), [])
})
