// `import` of one DAG that is split over several CAR files.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import { carOf } from '../../src/content/files/read/car.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { Program } from '../twins/program.ts'

const leaves = ['one', 'two'].map((text) => Block.of(codecs.raw, Buffer.from(text)))
const root = Block.of(codecs.dagCbor, encode(leaves.map(({ cid }) => cid)))

test('the root is pinned once, whichever files name it, and missing blocks are reported', async () => {
  await using program = await Program.open()
  const cars = {
    first: carOf([root.cid], [root, leaves[0]]),
    named: carOf([root.cid], [leaves[1]]),
    rootless: carOf([], [leaves[1]]),
  }
  for (const [name, car] of Object.entries(cars)) await writeFile(program.path(name), car)
  const importing = (...names) =>
    program.run(program.path(`home ${names}`), ['import', ...names.map((name) => program.path(name))])

  for (const names of [
    ['named', 'first'],
    ['first', 'rootless'],
  ]) {
    const { code, stderr, lines } = await importing(...names)
    assert.deepEqual([code, lines.map(({ cid }) => cid)], [0, [`${root.cid}`]], stderr)

    const pins = await program.run(program.path(`home ${names}`), ['pin', 'ls'])
    assert.deepEqual(
      pins.lines.map(({ cid, state }) => [cid, state]),
      [[`${root.cid}`, 'held']],
    )
  }

  const partial = await importing('first')
  assert.notEqual(partial.code, 0)
  assert.match(
    partial.stderr,
    /is not pinned, because some of its blocks are missing.*CAR files in one command(?![.] )/,
  )
  assert.doesNotMatch(partial.stderr, /potluck start/)
  assert.equal(partial.code, 6)
})
