// The commands and flags that a message suggests, as data. A message is written once, for the command line, as a
// template with the tag `advise`. An error keeps the suggestions of its message, and the library and the HTTP API put
// their own names in place of those texts (src/api/reword.ts). A template without the tag gives only the text.

export interface CommandSuggestion {
  text: string
  command: string
  operands: readonly string[]
  /** Flags, each followed by its value if it has one. */
  flags: readonly string[]
}

export type Suggestion = CommandSuggestion | { text: string; option: string }

/** A text together with the suggestions that it contains. */
export class Advised {
  readonly text: string
  readonly suggestions: readonly Suggestion[]

  constructor(text: string, suggestions: readonly Suggestion[]) {
    this.text = text
    this.suggestions = suggestions
  }

  toString(): string {
    return this.text
  }
}

export type Sentence = string | Advised

export function suggest(suggestion: Suggestion): Advised {
  return new Advised(suggestion.text, [suggestion])
}

export function advise(texts: TemplateStringsArray, ...values: unknown[]): Advised {
  return new Advised(String.raw({ raw: texts }, ...values), values.flatMap(suggestionsIn))
}

export function joinSentences(sentences: readonly Sentence[], separator: string): Advised {
  return new Advised(sentences.join(separator), sentences.flatMap(suggestionsIn))
}

export function suggestionsIn(value: unknown): readonly Suggestion[] {
  return value instanceof Advised ? value.suggestions : []
}
