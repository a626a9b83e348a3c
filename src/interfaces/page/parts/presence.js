// Whether a machine stays on, and when it was last seen, in the words of the page.
// The setting is `presence`, which only the user of that machine sets.
import { agoText } from '../words.js'
import { isAway } from './members.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

export const presenceChoices = [
  {
    value: 'always',
    label: 'Always on',
    hint: 'A NAS or a server. Your other machines report a problem if it stays offline.',
  },
  {
    value: 'sometimes',
    label: 'Often off',
    hint: 'A laptop or a desktop. Its copies still count while it is asleep or switched off.',
  },
]

/** @param {MemberInfo} member */
export const presenceText = ({ presence }) => (presence === 'always' ? 'always on' : 'often off')

/**
 * `last seen 3 minutes ago`; empty if that is not known.
 * @param {MemberInfo} member
 * @param {number} nowMs
 */
export const seenText = ({ lastSeen }, nowMs) => (lastSeen ? `last seen ${agoText(lastSeen, nowMs)}` : '')

/** True if the cluster has other machines and all are offline. @param {MemberInfo[]} members */
export function isAlone(members) {
  const others = members.filter(({ self, state }) => !self && state !== 'left')
  return others.length > 0 && others.every(isAway)
}

/**
 * True if `member` is offline although it should be always on. Always false if this machine is often off and reaches no
 * other machine, since its own network may be down.
 * @param {MemberInfo} member
 * @param {MemberInfo[]} members
 */
export function isMissed(member, members) {
  const mayBeOfflineItself = isAlone(members) && members.some(({ self, presence }) => self && presence === 'sometimes')
  return isAway(member) && member.presence !== 'sometimes' && !mayBeOfflineItself
}
