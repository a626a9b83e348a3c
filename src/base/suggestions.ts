// The commands and flags that a message suggests, as data. A message is written once, for the command line. Whoever
// produces a suggestion's text records here what it means, and an error keeps the records of the texts that it
// contains. The library and the HTTP API then put their own names in place of those texts (src/api/reword.ts).
import { Lru } from './lru.ts'

export interface CommandSuggestion {
  text: string
  command: string
  operands: readonly string[]
  /** Flags, each followed by its value if it has one. */
  flags: readonly string[]
}

export type Suggestion = CommandSuggestion | { text: string; option: string }

/** Plain words and settings. Constants contain some, so the many texts with a CID or a path must not displace them. */
const lasting = new Lru<string, Suggestion>(1024)
const recent = new Lru<string, Suggestion>(64)
const ofErrors = new WeakMap<object, Suggestion[]>()

/** Records a suggestion, and returns its text. */
export function suggest(suggestion: Suggestion): string {
  const { text } = suggestion
  const isSetting = 'command' in suggestion && suggestion.command === 'config'
  const known = isSetting || /^[A-Za-z -]+\.*$/.test(text) ? lasting : recent
  known.set(text, suggestion)
  return text
}

/** Gives a new error the suggestions in its message, which may quote that of its cause. */
export function attachSuggestions(error: Error): void {
  const { message, cause } = error
  const maySuggest = message.includes('potluck ') || message.includes('--') || message.includes(' -o')
  if (!maySuggest) return

  const known = [...suggestionsOf(cause), ...recent.values(), ...lasting.values()]
  const contained = known.filter(({ text }) => message.includes(text))
  ofErrors.set(error, contained)
}

export function suggestionsOf(error: unknown): Suggestion[] {
  return ofErrors.get(error as object) ?? []
}
