// The warning after an access was ended, if some machines have not confirmed that.
import { useLive } from '../live.js'
import { nameOf } from './members.js'
import { sayWrong } from './notice.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/** Returns a function that takes the result of an operation, and shows the warning if it applies. */
export function useUnconfirmedWarning() {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []
  const nameFor = (/** @type {string} */ peerId) => nameOf(members.find((one) => one.peerId === peerId) ?? { peerId })

  return (/** @type {{ unconfirmed: readonly string[] }} */ { unconfirmed }) => {
    if (unconfirmed.length === 0) return

    const names = unconfirmed.map(nameFor).join(', ')
    sayWrong({ message: `Not confirmed by ${names}. The change applies there only after the next connection` })
  }
}
