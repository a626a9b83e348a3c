// A follow never goes back to an older record, in whatever order the records arrive.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { compareIpnsRecords } from '../../../../src/core/ipns-record.ts'
import { isRollback, withMarks } from '../../../../src/peer/public/follow/row.ts'

const number = fc.constantFrom(0n, 9n, 10n, 2n ** 64n - 2n, 2n ** 64n - 1n)
const signedName = fc.record({
  name: fc.constantFrom('one', 'other'),
  record: fc.record({ sequence: number, validUntilNs: number }),
})

test('a record is a rollback exactly if a newer one of its name was seen before', async () => {
  await fc.assert(
    fc.property(fc.array(signedName), signedName, (seen, next) => {
      const marks = seen.reduce((earlier, signed) => withMarks(earlier, [signed]), [])
      const hasNewer = seen.some(
        ({ name, record }) => name === next.name && compareIpnsRecords(record, next.record) < 0,
      )

      assert.equal(isRollback(marks, [next]), hasNewer)
    }),
  )
})
