// An expected failure is a CodedError: a code for programs, a message for people, and whether a retry can
// help. Each component has one subclass with a closed union of codes, and the peer's error table gives each code its
// exit code and HTTP status. Any other error is either passed on from the system or a bug in potluck.

import { type Sentence, type Suggestion, suggestionsIn } from './suggestions.ts'

const suggestions = Symbol('suggestions')

export abstract class CodedError<Code extends string = string> extends Error {
  readonly code: Code
  /** True when the same call may succeed later without anything else changing. */
  readonly retryable: boolean

  constructor(code: Code, sentence: Sentence, options: { retryable?: boolean; cause?: unknown } = {}) {
    super(String(sentence), options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retryable = options.retryable ?? false
    this.name = new.target.name

    // The message may quote that of its cause.
    keepSuggestions(this, [...suggestionsIn(sentence), ...suggestionsOf(options.cause)])
  }
}

/** Adds a text to the end of the message of an error. */
export function appendTo(error: CodedError, text: Sentence): void {
  error.message += text
  keepSuggestions(error, [...suggestionsOf(error), ...suggestionsIn(text)])
}

/** The property is not enumerable, so programs do not print it. */
function keepSuggestions(error: Error, value: readonly Suggestion[]): void {
  Object.defineProperty(error, suggestions, { value, configurable: true })
}

/** The commands and flags that the message of an error suggests. */
export function suggestionsOf(error: unknown): readonly Suggestion[] {
  return (error as { [suggestions]?: Suggestion[] } | null | undefined)?.[suggestions] ?? []
}

export type BaseErrorCode = 'TIMED_OUT' | 'TRUNCATED' | 'FRAME_TOO_LARGE' | 'PROTOBUF_INVALID'

export class BaseError extends CodedError<BaseErrorCode> {}

/** The code of an error from Node.js ('ENOENT', 'ENOSPC', …), or of one of ours. */
export function codeOf(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | null | undefined)?.code
  return typeof code === 'string' ? code : undefined
}

/** The message of any thrown value. */
export function sentenceOf(error: unknown): string {
  // A connection to a name with several addresses fails with one error for each, and no message of its own.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(sentenceOf).join(', ')

  return error instanceof Error ? error.message : String(error)
}
