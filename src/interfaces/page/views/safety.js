// The top of Home: the problems if there are any, and otherwise whether everything is safe.
// The messages come from the peer; this view adds which machines are offline.
import { html } from 'htm/preact'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Icon } from '../parts/icon.js'
import { isAway, nameOf } from '../parts/members.js'
import { Message, withCommands } from '../parts/message.js'
import { isAlone, isMissed, seenText } from '../parts/presence.js'
import { useRole } from '../parts/roles.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { waysOf } from '../remedies.js'
import { agoText, capital, sizeText } from '../words.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */
/** @typedef {import('../../../api/folders.ts').FolderInfo} FolderInfo */
/** @typedef {{ status: import('../../../api/peer.ts').Status, members: MemberInfo[], folders: FolderInfo[], isNew: boolean }} Props */

const waysMost = 4
const seals = { new: 'plus', ill: 'alert', care: 'clock', calm: 'moon', busy: 'arrows', well: 'check' }

/** @param {Props} props */
function moodOf({ status: { safety, problems = [] }, members, isNew }) {
  if (problems.length > 0 || safety?.ok === false) return 'ill'
  if (isNew) return 'new'
  if (members.some((member) => isMissed(member, members))) return 'care'
  if (!safety?.copying) return 'well'
  return isAlone(members) ? 'calm' : 'busy'
}

/** @param {Props} props */
export function Safety(props) {
  const { status, members, folders, isNew } = props
  const now = useNow()
  const mood = moodOf(props)
  const heldBytes = status.replicas?.heldBytes ?? 0
  const named = (/** @type {string} */ text) =>
    members.reduce((text, member) => text.replaceAll(member.peerId, () => member.name ?? member.peerId), text)
  const zone = members.find(({ self }) => self)?.zone
  const [first, ...more] = status.problems ?? []
  const verdict = isNew
    ? 'Welcome. Nothing is kept here yet'
    : named(status.safety?.message ?? 'this machine keeps nothing for others')
  const isSafe = status.safety?.ok && !status.safety.copying
  const counting = isSafe && members.some(isAway) ? ' if those that are away come back' : ''
  const headline = first ? named(first.message) : verdict
  const isVerdictNew = verdict !== headline && !more.some(({ message }) => message === status.safety?.message)
  const { isAdmin } = useRole()
  const ways = waysOf(status, { self: status.peerId, isAdmin, nameOf: named }).slice(0, waysMost)
  const ended = status.problems?.find(({ id }) => isAdmin && id.startsWith('off-site/'))
  // A headline that starts with a machine's name is not capitalized.
  const isName = members.some(({ name }) => headline.startsWith(`${name} `))
  return html`
    <section class=${`safety ${mood}`}>
      <span class="seal"><${Icon} name=${seals[mood]} size=${28} /></span>
      <div>
        <h1 class=${headline.length > 80 ? 'long' : undefined}>${withCommands(isName ? headline : capital(headline))}</h1>
        ${first && html`<p><${Message} text=${first.mend} /></p>`}
        ${more.map(({ id, message, mend }) => html`<p key=${id} class="problem"><strong><${Message} text=${named(message)} /></strong> <${Message} text=${mend} /></p>`)}
        ${!isNew && isVerdictNew && html`<p class=${status.safety?.ok === false ? 'wrong' : 'quiet'}><${Message} text=${verdict + counting} /></p>`}
        ${!isNew && html`<p class="quiet">${machinesText(members, folders, now)}</p>`}
        ${folders.length === 0 && heldBytes > 0 && html`<p class="quiet">This machine keeps ${sizeText(heldBytes)} of copies for the cluster.</p>`}
        ${
          !isNew &&
          html`<div class="buttons">
            ${ways.map(([label, address], at) => html`<a key=${address} class=${at === 0 && first?.kind !== 'absent' ? 'button main' : 'button'} href=${address}>${label}</a>`)}
            ${ended && html`<${Act} run=${() => ask('alerts/dismiss', { id: ended.id })}>Do without an off-site copy<//>`}
            <a class="button" href=${to('home', 'risk')}>What would I lose if this machine died?</a>
            ${zone !== undefined && members.length > 1 && html`<a class="button" href=${to('home', 'zone', zone)}>What if this house burned?</a>`}
          </div>`
        }
      </div>
    </section>
  `
}

/**
 * @param {MemberInfo[]} members
 * @param {FolderInfo[]} folders
 * @param {number} now
 */
function machinesText(members, folders, now) {
  const away = members.filter(isAway).sort((a, b) => Number(isMissed(b, members)) - Number(isMissed(a, members)))
  if (away.length > 0) {
    const names = away.slice(0, 3).map(nameOf).join(', ') + (away.length > 3 ? ` and ${away.length - 3} more` : '')
    const seen = away.length === 1 && seenText(/** @type {MemberInfo} */ (away[0]), now)
    const here = members.length - away.length
    return `${names} ${away.length === 1 ? 'is' : 'are'} away${seen ? `, ${seen}` : ''}; ${here} of ${members.length} machines ${here === 1 ? 'is' : 'are'} here.`
  }
  // Mention the latest change, so that the user can see that syncing works.
  const last = folders.flatMap(({ changes }) => changes.slice(0, 1)).sort((a, b) => b.at.localeCompare(a.at))[0]
  const change = last ? ` The last change came from ${last.machine}, ${agoText(last.at, now)}.` : ''
  return `${members.length === 1 ? 'Only this machine is' : `All ${members.length} machines are`} here.${change}`
}
