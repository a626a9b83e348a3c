// The tickets and IPNS names that this machine follows, each with the result of its last check. Following begins where
// the content is opened.
import { html } from 'htm/preact'
import { useNow } from '../../live.js'
import { Act } from '../../parts/act.js'
import { useAnswer } from '../../parts/answer.js'
import { Icon } from '../../parts/icon.js'
import { Message } from '../../parts/message.js'
import { say } from '../../parts/notice.js'
import { ask } from '../../peer.js'
import { agoText } from '../../words.js'
import { addressOfRef } from './addresses.js'

/** @typedef {import('../../../../api/tickets.ts').FollowInfo} FollowInfo */

const states = {
  current: ['well', 'Current'],
  snapshot: ['calm', 'Fixed content'],
  edited: ['care', 'Edited here'],
  incomplete: ['care', 'Incomplete'],
  updating: ['busy', 'Updating'],
  waiting: ['care', 'Waiting'],
  refused: ['care', 'Version refused'],
  ended: ['ill', 'Ended'],
  unchecked: ['calm', 'Not checked yet'],
}

/** @param {{ words: string }} props */
export function Follows({ words }) {
  /** @type {{ value?: FollowInfo[], error?: Error }} */
  const { value, error } = useAnswer('follow/ls', {}, { isLive: true })
  const now = useNow()

  if (error) return html`<p class="banner care" role="alert"><${Message} text=${error.message} /></p>`
  if (!value) return html`<p class="quiet hint" role="status">Loading …</p>`

  const follows = value.filter(({ path, name = '' }) => `${path} ${name}`.toLowerCase().includes(words.toLowerCase()))
  if (follows.length > 0)
    return html`<ul class="card rows list wrapping">${follows.map((followed) => row(followed, now))}</ul>`

  return html`
    <div class="empty">
      <${Icon} name="arrows" size=${36} />
      <h2>${value.length > 0 ? 'Nothing matches' : 'Nothing is followed'}</h2>
      <p>Open an IPNS name or a ticket, and follow it to get each new version.</p>
    </div>
  `
}

/** @type {(followed: FollowInfo, now: number) => unknown} */
function row({ path, name, cid, updated, checked, state, why }, now) {
  const [tone, text] = states[state]
  const stop = async () => {
    await ask('follow/rm', { path })
    say('It is no longer followed. The last version stays.')
  }

  return html`
    <li key=${path}>
      <div>
        <span class="name">
          ${name && cid ? html`<a href=${addressOfRef(cid)}>${path}</a>` : path}
          ${name !== path && html`<small>${name ?? 'A ticket'}</small>`}
          <small>${updated && `Updated ${agoText(updated, now)}. `}${checked && `Last checked ${agoText(checked, now)}. `}${why && html`<${Message} text=${why} />`}</small>
        </span>
        <span class=${`state ${tone}`}>${text}</span>
        <${Act} run=${stop}>Stop following<//>
      </div>
    </li>
  `
}
