// What a new link includes, and what it leaves out. The peer reports that once, when it makes the link, so a listed
// link does not have it.
import { html } from 'htm/preact'
import { counted, sizeText } from '../words.js'

/** @typedef {import('../../../api/contents.ts').Paths} Paths */

const shownPathsMax = 10

/** @param {{ contents: import('../../../api/contents.ts').Contents, isForBrowsers: boolean }} props */
export function LinkContents({ contents: { files, size, hidden, symlinks, leftOut }, isForBrowsers }) {
  return html`
    <p>It has ${counted(files, 'file')}, ${sizeText(size)}.</p>
    ${pathsLine('banner care', 'It includes hidden names', hidden)}
    ${pathsLine('quiet', 'Left out, because the folder ignores them', leftOut.ignored)}
    ${pathsLine('quiet', 'Left out, as hidden names', leftOut.hidden)}
    ${pathsLine('quiet', 'Left out, as special files or invalid names', leftOut.special)}
    ${isForBrowsers && pathsLine('quiet', 'Left out for browsers, as symbolic links', symlinks)}
  `
}

/**
 * @param {string} style
 * @param {string} heading
 * @param {Paths} paths
 */
function pathsLine(style, heading, { count, paths }) {
  if (count === 0) return undefined

  const shown = paths.slice(0, shownPathsMax)
  const more = count > shown.length ? ` and ${count - shown.length} more` : ''
  return html`<p class=${`${style} wraps`}>${heading}: ${shown.join(', ')}${more}</p>`
}
