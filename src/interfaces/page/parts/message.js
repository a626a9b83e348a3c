// Renders the peer's messages, which the CLI also uses. Quoted commands are styled as code; nothing is parsed as HTML.
import { html } from 'htm/preact'
import { sentence } from '../words.js'

const quotedCommand = /'(potluck [^']+)'/

/** @param {string} text */
export const hasCommand = (text) => quotedCommand.test(text)

/**
 * Splitting at a pattern with a group puts the commands at the odd indexes.
 * @param {string} text
 */
const withCommands = (text) =>
  text.split(quotedCommand).map((piece, index) => (index % 2 === 0 ? piece : html`<code>${piece}</code>`))

/** @param {{ text: string }} props */
export const Message = ({ text }) => html`<span>${withCommands(sentence(text))}</span>`
