// What the public gateway of an open peer shows: the blocks of its pins, and the names that it has or keeps. Its
// store also has cached and removed content, which is not shown.
import type { CID } from 'multiformats/cid'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { IpnsRecord } from '../../../core/ipns-record.ts'
import type { Online } from '../../node/online.ts'
import type { ShownContent } from './published-reading.ts'

export function pinnedContent({ host, components: { servedContent, ipns } }: Online): ShownContent {
  const isShown = (cid: CID): boolean => servedContent.isOffered(cid, 'roots')
  const leadsToPin = ({ value }: IpnsRecord): boolean => {
    const root = targetOf(value)
    return !root || isShown(root)
  }

  return {
    network: host.network,
    isShown,
    ready: (signal) => servedContent.ready(signal),

    // A kept name stays at the pinned version while a newer one is not pinned, as during the download of a follow.
    async recordOf(name, signal) {
      const records = await ipns.storedRecordsOf(name)
      if (!records.some(leadsToPin)) await servedContent.ready(signal)

      return records.find(leadsToPin) ?? records[0]
    },
  }
}
