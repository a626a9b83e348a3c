// A file whose parts are written in any order, some of them with direct I/O, ends up with the right content.
import assert from 'node:assert/strict'
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { fillWhole } from '../../../src/content/files/write/temporary.ts'
import { temporaryFolder } from './trees.ts'

const pageBytes = 4_096
const partBytes = fc.oneof(
  fc.integer({ min: 1, max: 200_000 }),
  fc.integer({ min: 1, max: 60 }).map((n) => n * pageBytes),
)
const parts = fc.array(fc.record({ length: partBytes, order: fc.nat(1_000), isAligned: fc.boolean() }), {
  maxLength: 12,
})
const random = seededRandom(1)

test('parts in any order make the file', async (context) => {
  const path = join(await temporaryFolder(context), 'file')
  // The one kind of memory whose address is known.
  const memory = new Uint8Array(new WebAssembly.Memory({ initial: 64 }).buffer)
  await fc.assert(
    fc.property(parts, async (shape) => {
      const whole = Buffer.from(random.bytes(shape.reduce((sum, { length }) => sum + length, 0)))
      let [offset, place] = [0, 0]
      const pieces = shape.map(({ length, order, isAligned }) => {
        const bytes = whole.subarray(offset, offset + length)
        const piece = { offset, order, isAligned, bytes: isAligned ? memory.subarray(place, place + length) : bytes }
        if (isAligned) piece.bytes.set(bytes)
        if (isAligned) place += Math.ceil(length / pageBytes) * pageBytes
        offset += length
        return piece
      })
      await fillWhole({ random }, path, async (file) => {
        const write = async ({ offset, bytes, isAligned }: (typeof pieces)[number]) => {
          await file.write(offset, bytes, { isAligned })
          // Whoever lent the memory has it back.
          if (isAligned) bytes.fill(0)
        }
        await Promise.all(pieces.toSorted((a, b) => a.order - b.order).map(write))
      })
      assert.ok((await readFile(path)).equals(whole))
    }),
    { numRuns: 60 },
  )
})

test('a private file is already private while it is being written', {
  skip: process.platform === 'win32' && 'Windows has no permission bits',
}, async (context) => {
  const folder = await temporaryFolder(context)
  const modes = new Set<number>()
  const note = async () => {
    for (const name of await readdir(folder)) modes.add((await stat(join(folder, name))).mode & 0o777)
  }
  await fillWhole({ random }, join(folder, 'file'), note, { mode: 0o600 })
  await note()
  assert.deepEqual([...modes], [0o600])
})

test('a write after the end is rejected, and reaches no other file', async (context) => {
  const path = join(await temporaryFolder(context), 'file')
  let late = () => Promise.resolve()
  await fillWhole({ random }, path, async (file) => {
    await file.write(0, Buffer.from('whole'))
    late = () => file.write(0, Buffer.from('wrong'))
  })
  await assert.rejects(late(), { code: 'DISK_FAILED' })
  assert.equal(await readFile(path, 'utf8'), 'whole')
})
