// Shows what belongs under a headline of headlines.js: the advice, a command to copy, the button and the peer's report.
import { html } from 'htm/preact'
import { useLive } from '../live.js'
import { Copy } from './copy.js'
import { nameOf } from './members.js'
import { hasCommand, Message } from './message.js'
import { useRole } from './roles.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/** @returns {import('../remedies.js').Viewer} Its `nameOf` replaces every peer ID in a text. */
export function useViewer() {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []
  /** @type {import('../../../api/folders.ts').FolderInfo[]} */
  const folders = useLive((/** @type {{ folders?: object[] }} */ live) => live.folders) ?? []

  const withMemberNames = (/** @type {string} */ text) => {
    let named = text
    for (const member of members) named = named.replaceAll(member.peerId, () => nameOf(member))
    return named
  }

  return {
    isPrivate: (name) => folders.some((folder) => folder.name === name && folder.private),
    self: members.find(({ self }) => self)?.peerId,
    isAdmin: useRole().isAdmin,
    nameOf: withMemberNames,
  }
}

/** @param {import('../headlines.js').Headline & { isMain?: boolean }} props */
export function Advice({ advice, command, way, source, isMain }) {
  const viewer = useViewer()
  const [buttonLabel, buttonAddress] = way || []

  // `source` is the peer's report. It is shown open if the page has no advice of its own. Otherwise it is folded away,
  // or left out if it mentions a command.
  const needsPeerAdvice = advice === undefined
  const showsReport = source && (needsPeerAdvice || !hasCommand(source.message))

  return html`
    ${advice && html`<p>${advice}</p>`}
    ${command && html`<${Copy} text=${command} what="Command" />`}
    <div class="remedy">
      ${way && html`<a class=${isMain ? 'button main' : 'button'} href=${buttonAddress}>${buttonLabel}</a>`}
      ${
        showsReport &&
        html`<details open=${needsPeerAdvice}>
          <summary>Details</summary>
          <p><${Message} text=${viewer.nameOf(source.message)} /></p>
          ${needsPeerAdvice && source.mend && html`<p><${Message} text=${source.mend} /></p>`}
        </details>`
      }
    </div>
  `
}
