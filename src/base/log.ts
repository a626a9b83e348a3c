// The log: one line per event, for people who run a peer. Components write to a `Log` instead of printing.

export const logLevels = ['error', 'warn', 'info', 'debug'] as const
export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

export interface Log {
  debug(sentence: string): void
  info(sentence: string): void
  warn(sentence: string): void
  error(sentence: string): void
}

/**
 * The log formats. `plain` has no timestamps, for a terminal or a system log that adds its own. `text` adds the time
 * and the level. `json` prints one document per line.
 */
export const logForms = ['plain', 'text', 'json'] as const
export type LogForm = (typeof logForms)[number]

const ranks: Record<LogLevel, number> = { debug: 0, info: 1, warn: 2, error: 3 }

/** A log that hands lines of at least `level` to `print`. */
export function lineLog(level: LogLevel, print: (line: string) => void, options: LineOptions = plain): Log {
  const { form, now, reword } = options
  const formatters: Record<LogForm, (lineLevel: LogLevel, sentence: string) => string> = {
    plain: (lineLevel, sentence) => `${lineLevel === 'info' ? '' : `${lineLevel}: `}${sentence}`,
    text: (lineLevel, sentence) => `${now()} ${lineLevel.padEnd(5)} ${sentence}`,
    json: (lineLevel, sentence) => JSON.stringify({ at: now(), level: lineLevel, sentence }),
  }
  const loggerFor = (lineLevel: LogLevel) => (sentence: string) => {
    if (ranks[lineLevel] >= ranks[level]) print(formatters[form](lineLevel, reword?.(sentence) ?? sentence))
  }
  return { debug: loggerFor('debug'), info: loggerFor('info'), warn: loggerFor('warn'), error: loggerFor('error') }
}

export interface AdjustableLog extends Log {
  setLevel(level: LogLevel): void
}

/** The last step before events reach an operator. It drops those below the level, and keeps the others to one line. */
export function adjustableLog(output: Log, initialLevel: LogLevel): AdjustableLog {
  let level = initialLevel

  const loggerFor = (lineLevel: LogLevel) => (sentence: string) => {
    if (ranks[lineLevel] >= ranks[level]) output[lineLevel](asOneLine(sentence))
  }

  return {
    debug: loggerFor('debug'),
    info: loggerFor('info'),
    warn: loggerFor('warn'),
    error: loggerFor('error'),
    setLevel(newLevel) {
      level = newLevel
    },
  }
}

/** Control characters, line separators and bidirectional overrides. */
const unprintable = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu

/** Sentences quote file names and the errors of other peers, which must not be able to begin a line of their own. */
function asOneLine(sentence: string): string {
  return sentence.replace(unprintable, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

export interface LineOptions {
  form: LogForm
  /** The present time, ISO 8601. */
  now: () => string
  /** Changes a sentence before it is formatted. */
  reword?: (sentence: string) => string
}

const plain: LineOptions = { form: 'plain', now: () => '' }

export const silentLog: Log = lineLog('error', () => {})
