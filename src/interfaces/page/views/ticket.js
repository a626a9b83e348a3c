// A link's ticket: from where it works, and the command that the other person runs.
import { html } from 'htm/preact'
import { Copy } from '../parts/copy.js'
import { Message } from '../parts/message.js'

const reachText = {
  everybody: 'The ticket works from anywhere.',
  home: 'The ticket works only in this local network.',
  machine: 'The ticket works only on this machine.',
}

/** @param {{ link: import('../../../api/links.ts').LinkInfo }} props */
export function Ticket({ link: { ticket, ticketNote, url, opens, upload, password, follows, type } }) {
  // `opens` describes `url`, which is the ticket only if no gateway serves the link.
  const reach = ticketNote ?? (url === ticket && reachText[opens])
  const command = upload ? 'potluck send PATH --to' : 'potluck get'
  const canFollow = follows && type === 'directory'

  return html`
    ${reach && html`<p class="wraps" role="status"><strong><${Message} text=${reach} /></strong></p>`}
    <div>
      The other person runs this command${upload && ', with their file or directory as PATH'}:
      <${Copy} text=${`${command} ${ticket}${password ? ' --password' : ''}`} what="Command" />
    </div>
    <p class="quiet">
      This machine must be running. They do not join your cluster.
      ${canFollow && html` With <code class="cut">--follow</code>, their copy stays current.`}
    </p>
  `
}
