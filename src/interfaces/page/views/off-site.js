// The card on Home that says what has no copy in another house, and asks for a zone name if this is a storage machine
// without one.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Field } from '../parts/fields.js'
import { useViewer } from '../parts/headline.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { counted } from '../words.js'
import { useNames } from './folder-private.js'

const rowsMax = 7

const reasons = {
  plain: 'Storage machines keep only private folders.',
  excluded: 'Only one zone keeps copies. Keep the whole folder on a machine in a second zone.',
  single: 'The number of copies is set to one.',
  room: 'The machines in other zones are full.',
  failing: 'The copy in another zone could not be proven.',
  zones: 'A zone is unnamed or misspelled. Check “Zone” in the settings of each machine.',
  away: 'A machine that must send or receive the copy is offline.',
  copying: 'The copy is being made.',
}

/** @param {string} machines */
const warningTexts = (machines) => ({
  unnamed: `The copies on ${machines} do not count as off-site until “Zone” is set in the settings there.`,
  case: `The zones of ${machines} differ only in upper and lower case. Give each house one name in the settings.`,
  unreported: `${machines} has not answered, so this list may be incomplete.`,
})

/** @param {{ offSite: import('../../../api/off-site.ts').OffSite, self: string }} props */
export function OffSite({ offSite: { zones, missing, warnings }, self }) {
  const names = useNames()
  const isComplete = zones.length > 1 && missing.length === 0 && !warnings.some(({ kind }) => kind === 'unreported')
  const isUnnamed = warnings.some(({ kind, peers }) => kind === 'unnamed' && peers[0] === self)

  const lacks = missing.map((lack) => html`<${Lack} ...${lack} />`)
  return html`
    <section class="card form" aria-labelledby="off-site">
      <h2 id="off-site">Off-site copies</h2>
      ${isComplete && html`<p class="quiet">No missing off-site copy was found. The zones are <bdi>${zones.join(', ')}</bdi>.</p>`}
      ${warnings.map(({ kind, peers }) => html`<p>${warningTexts(names(peers))[kind]}</p>`)}
      ${lacks.slice(0, rowsMax)}
      ${
        missing.length > rowsMax &&
        html`<details class="extras"><summary>${missing.length - rowsMax} more</summary>${lacks.slice(rowsMax)}</details>`
      }
      ${isUnnamed && html`<${NameZone} />`}
    </section>
  `
}

/** @param {import('../../../api/off-site.ts').OffSiteLack} props */
function Lack({ folder, kind, count, cause, accepted }) {
  const { isAdmin, isPrivate } = useViewer()
  if (cause === 'plain' && isPrivate(folder))
    return html`<p class="wraps">A second, unencrypted <a href=${to('folders')}>folder</a> named ${folder} has no off-site copy.</p>`

  const lack = cause === 'away' || cause === 'copying' ? 'no up-to-date off-site copy' : 'no off-site copy'
  const mayConvert = isAdmin && cause === 'plain' && folder !== undefined && !accepted

  const subject = folder === undefined ? counted(count, kind) : `The folder ${folder}`
  return html`
    <p class="wraps">
      ${subject} ${count > 1 ? 'have' : 'has'} ${lack}.
      ${' '}<span class="quiet">${reasons[cause]}</span>
      ${mayConvert && html` <a href=${to('home', 'private', folder)}>Make it private</a>, or list it in the <a href=${to('settings')}>settings</a> as needing none.`}
    </p>
  `
}

function NameZone() {
  const [zone, setZone] = useState('')
  return html`
    <${Field} label="Where is this machine?" hint="A name for the house, such as “cabin”." value=${zone} onChange=${setZone} />
    <div class="buttons">
      <${Act} disabled=${zone.trim() === ''} run=${() => ask('config', { key: 'zone', value: zone })}>Name the zone<//>
    </div>
  `
}
