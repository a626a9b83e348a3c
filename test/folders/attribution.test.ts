// History and conflicts name the machine that wrote the content, also after another machine has moved it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changesIn, copiesIn } from '../../src/folders/map/history.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { Machine } from './machines.ts'

for (const editor of [0, 1])
  test(`editing a file in conflict neither claims nor deletes the other version (machine ${editor})`, async () => {
    const blocks = new MemoryBlocks()
    const machines = [new Machine('anna', blocks), new Machine('ben', blocks)]
    await machines[0]!.write('notes.txt', 'anna')
    await machines[1]!.write('notes.txt', 'ben')
    const machine = machines[editor]!
    await machine.hear(machines[1 - editor]!)
    await machine.writeOut()
    await machine.write('notes.txt', 'merged')
    const [copy] = await copiesIn(machine.deps.nodes, machine.state.top, 9)
    const author = machine.tree[copy!.path]
    assert.equal(copy!.machine, author)
    const changes = await changesIn(machine.deps.nodes, machine.state.top, { most: 9 })
    assert.equal(changes.find(({ path }) => path === copy!.path)?.machine, author)
    assert.deepEqual(
      changes.filter(({ what }) => what === 'deleted'),
      [],
    )
  })
