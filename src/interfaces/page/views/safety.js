// The top of Home: the problems if there are any, and otherwise whether everything is safe.
// headlines.js has the words for problems; this view adds which machines are offline.

import { html } from 'htm/preact'
import { isUnheard, safeTitle } from '../assurance.js'
import { headlinesOf } from '../headlines.js'
import { useCan, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Advice, useViewer } from '../parts/headline.js'
import { Icon } from '../parts/icon.js'
import { isAway, nameOf } from '../parts/members.js'
import { isAlone, isMissed, seenText } from '../parts/presence.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { agoText, sizeText } from '../words.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */
/** @typedef {import('../../../api/folders.ts').FolderInfo} FolderInfo */
/** @typedef {{ status: import('../../../api/peer.ts').Status, members: MemberInfo[], folders: FolderInfo[], isNew: boolean }} Props */

/** The icon for each mood. The mood is also the CSS class that sets the colour. */
const seals = { new: 'plus', ill: 'alert', care: 'clock', calm: 'moon', busy: 'arrows', well: 'check' }

/** @param {Props} props */
function moodOf({ status, members, folders, isNew }) {
  const { safety, problems = [] } = status
  if (problems.length > 0 || safety?.ok === false) return 'ill'
  if (isNew) return 'new'
  if (members.some((member) => isMissed(member, members))) return 'care'
  if (safety?.copying) return isAlone(members) ? 'calm' : 'busy'

  return !safety || safeTitle(status, folders, { hasNotes: false }) ? 'well' : 'care'
}

/**
 * The headline if nothing is urgent.
 * @param {Props} props
 * @param {import('../headlines.js').Headline[]} notes
 * @returns {import('../headlines.js').Headline}
 */
function calmHeadline({ status, members, folders, isNew }, notes) {
  const { safety, findings = [] } = status
  if (isNew) return { title: 'Welcome to potluck', advice: 'Nothing is stored here yet.' }
  if (!safety) return { title: 'This machine keeps no copies for others' }

  const title = safeTitle(status, folders, { hasNotes: notes.length > 0 })
  if (title)
    return { title, advice: members.some(isAway) ? 'This counts the copies on machines that are offline.' : '' }

  const single = findings.find(({ cause }) => cause === 'oneCopy')
  const singleNote = single && notes.find(({ source }) => source === single)
  if (singleNote) return singleNote

  // A good verdict is older than the folders' counts, so its message is not shown.
  const isOutdated = safety.ok && !safety.copying
  return isOutdated
    ? { title: 'Checking your copies', advice: '' }
    : { title: 'Your copies are not proven', source: safety }
}

/** @param {Props} props */
export function Safety(props) {
  const { status, members, folders, isNew } = props
  const now = useNow()
  const viewer = useViewer()
  const can = useCan()

  const mood = moodOf(props)
  const heldBytes = status.replicas?.heldBytes ?? 0
  const keepsOnlyCopies = folders.length === 0 && heldBytes > 0

  const { urgent, notes } = headlinesOf(isNew ? { problems: status.problems ?? [] } : status, viewer)
  const first = urgent[0] ?? calmHeadline(props, notes)
  const others = [...urgent, ...notes].filter((headline) => headline !== first)

  // Forgetting an absent machine is the last resort, so that button is not highlighted.
  const highlightsButton = mood === 'ill' && status.problems?.[0]?.kind !== 'absent'
  // A problem with such an ID reports that a machine no longer provides the off-site copy. Admins may dismiss it.
  const offSiteProblem = status.problems?.find(({ id }) => viewer.isAdmin && id.startsWith('off-site/'))

  return html`
    <section class=${`safety ${mood}`}>
      <span class="seal"><${Icon} name=${seals[mood]} size=${28} /></span>
      <div>
        <h1>${first.title}</h1>
        <${Advice} ...${first} isMain=${highlightsButton} />
        ${others.map(otherHeadline)}
        ${offSiteProblem && dismissButton(offSiteProblem.id)}
        ${!isNew && html`<p class="quiet">${machinesText(members, folders, now)}</p>`}
        ${keepsOnlyCopies && html`<p class="quiet">This machine keeps ${sizeText(heldBytes)} of copies for the cluster.</p>`}
        ${!isNew && can('risk') && riskLinks(members)}
      </div>
    </section>
  `
}

/** @param {import('../headlines.js').Headline} headline */
export function otherHeadline(headline) {
  return html`<div class="problem"><h2>${headline.title}</h2><${Advice} ...${headline} /></div>`
}

/** @param {string} id */
function dismissButton(id) {
  const dismiss = () => ask('alerts/dismiss', { id })
  return html`<div class="buttons"><${Act} run=${dismiss}>Continue without an off-site copy<//></div>`
}

/** @param {MemberInfo[]} members */
function riskLinks(members) {
  const zone = members.find(({ self }) => self)?.zone
  const asksAboutZone = zone !== undefined && members.length > 1

  return html`<div class="questions">
    <a href=${to('home', 'risk')}>What if this machine died?</a>
    ${asksAboutZone && html`<a href=${to('home', 'zone', zone)}>What if this house burned?</a>`}
  </div>`
}

/**
 * @param {MemberInfo[]} members
 * @param {FolderInfo[]} folders
 * @param {number} now
 */
function machinesText(members, folders, now) {
  const away = members.filter(isAway).sort((a, b) => Number(isMissed(b, members)) - Number(isMissed(a, members)))
  if (away.length > 0) return offlineText(away, members.length, now)
  if (members.length === 0) return ''
  if (members.some(isUnheard)) return 'Checking which machines are online.'

  // Mention the latest change, so that the user can see that syncing works.
  const latestChanges = folders.flatMap(({ changes }) => changes.slice(0, 1))
  const [last] = latestChanges.sort((a, b) => b.at.localeCompare(a.at))
  const change = last ? ` The last change came from ${last.machine}, ${agoText(last.at, now)}.` : ''
  return `${allOnlineText(members.length)}.${change}`
}

/** @param {number} total */
function allOnlineText(total) {
  if (total === 1) return 'This is your only machine'
  return total === 2 ? 'Both machines are online' : `All ${total} machines are online`
}

/**
 * @param {MemberInfo[]} away
 * @param {number} total
 * @param {number} now
 */
function offlineText(away, total, now) {
  const verb = (/** @type {number} */ count) => (count === 1 ? 'is' : 'are')

  const names = away.slice(0, 3).map(nameOf).join(', ')
  const others = away.length > 3 ? ` and ${away.length - 3} more` : ''
  const seen = away.length === 1 && seenText(/** @type {MemberInfo} */ (away[0]), now)
  const since = seen ? `, ${seen}` : ''
  const online = total - away.length

  return `${names}${others} ${verb(away.length)} offline${since}; ${online} of ${total} machines ${verb(online)} online.`
}
