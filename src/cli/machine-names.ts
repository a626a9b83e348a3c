// Replaces peer IDs with machine names in text for users. An ID stays if it is part of an address, which users may need
// to copy, or if the machine's name is unknown.
import { shellWord } from '../base/shell-word.ts'

/**
 * `names` is keyed by peer ID. A name that several machines have is followed by the end of the peer ID, which commands
 * accept in place of the name.
 */
export function withNames(text: string, names: ReadonlyMap<string, string>): string {
  return text.replace(peerId, (peer, at: number) => {
    const name = names.get(peer)
    if (name === undefined) return peer

    const isUnique = [...names.values()].filter((other) => other === name).length === 1
    if (!isUnique) return `${name} (…${peer.slice(-6)})`

    // Within a suggested command, the name must be quoted for the shell.
    const textBefore = text.slice(Math.max(0, at - 20), at)
    const isArgument = /(potluck forget |--exclude |forget=)$/.test(textBefore)
    return isArgument ? shellWord(name) : name
  })
}

/** A peer ID in base58 that is not part of a longer word or of an address. */
const peerId = /(?<![\w/])12D3KooW[1-9A-HJ-NP-Za-km-z]{44}(?![\w/])/g
