// Lets a `RecordFollower` keep a serving member's table of copies in line with the records of publications.
import type { Rights } from '../../../core/rights.ts'
import type { RecordMirror } from '../../node/record-follower.ts'
import type { CopyTable } from './copy-table.ts'
import { publicationOf } from './record.ts'

export function mirrorOf(table: CopyTable, ledger: Rights): RecordMirror {
  return {
    ids: (after) => table.ids(after),
    apply(id, found) {
      const publication = publicationOf(found, ledger)
      if (publication) table.publish(publication.cid)
      else table.unpublish(id)
    },
    end: (id) => table.unpublish(id),
    flush: () => table.flush(),
  }
}
