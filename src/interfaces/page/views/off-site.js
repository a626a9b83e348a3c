// The card on Home that says what has no copy in another house, and asks for the zone of a storage machine that has none.
// The messages come from the peer.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Field } from '../parts/fields.js'
import { Message } from '../parts/message.js'
import { ask } from '../peer.js'

const listed = 7

/** @param {{ offSite: import('../../../api/off-site.ts').OffSite, self: string }} props */
export function OffSite({ offSite: { zones, missing, warnings }, self }) {
  const isComplete = zones.length > 1 && missing.length === 0 && !warnings.some(({ kind }) => kind === 'unreported')
  const isUnnamed = warnings.some(({ kind, peers }) => kind === 'unnamed' && peers[0] === self)
  return html`
    <section class="card form" aria-labelledby="off-site">
      <h2 id="off-site">Off-site copies</h2>
      ${isComplete && html`<p class="quiet">Nothing was found without a copy in a second zone. The zones are <bdi>${zones.join(', ')}</bdi>.</p>`}
      ${[...warnings, ...missing.slice(0, listed)].map(
        ({ message, mend }) =>
          html`<p key=${message}><${Message} text=${message} /> ${mend && html`<span class="quiet"><${Message} text=${mend} /></span>`}</p>`,
      )}
      ${missing.length > listed && html`<p class="quiet"><code>potluck status --verbose</code> lists ${missing.length - listed} more.</p>`}
      ${isUnnamed && html`<${NameZone} />`}
    </section>
  `
}

function NameZone() {
  const [zone, setZone] = useState('')
  return html`
    <${Field} label="Where does this machine stand?" hint="A name for the house, such as “cabin”." value=${zone} onChange=${setZone} />
    <div class="buttons">
      <${Act} disabled=${zone.trim() === ''} run=${() => ask('config', { key: 'zone', value: zone })}>Name the zone<//>
    </div>
  `
}
