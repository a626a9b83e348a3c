// Wraps the prose of Markdown pages at 120 columns: `node tools/wrap-prose.ts PAGE...`. A paragraph that fits stays as
// it is, and so do code blocks, tables, headings and HTML. Links and inline code are never broken.
import { readFile, writeFile } from 'node:fs/promises'

const columns = 120

const word = /(?:\[(?:[^\]`]|`[^`]*`)*\]\([^)\s]*\)|``.+?``|`[^`]*`|\S)+/g
const listMarker = /^\s*([-*]|\d+\.) /
const notProse = /^\s*(\||#+ |<|>|$)/
/** At the start of a line, such a word would begin a list, a heading, a table or a typed command. */
const markupAtStart = /^([-+*>=#]+$|\d+[.)]$|\$$|[|<]|```)/

export function wrapProse(page: string): string {
  const result: string[] = []
  let paragraph: string[] = []
  let isInCode = false

  for (const line of page.split('\n')) {
    const isFence = /^\s*```/.test(line)
    const isProse = !isInCode && !isFence && !notProse.test(line)
    if (isFence) isInCode = !isInCode

    if (!isProse || listMarker.test(line)) {
      result.push(...wrapParagraph(paragraph))
      paragraph = []
    }

    if (isProse) paragraph.push(line)
    else result.push(line)
  }

  return [...result, ...wrapParagraph(paragraph)].join('\n')
}

function wrapParagraph(lines: string[]): string[] {
  if (lines.every((line) => line.length <= columns)) return lines

  const text = lines.map((line, at) => (at === 0 ? line : line.trim())).join(' ')
  const prefix = (listMarker.exec(text) ?? /^\s*/.exec(text))![0]
  const [first, ...others] = unbreakableParts(text.slice(prefix.length))

  const wrapped: string[] = []
  let line = `${prefix}${first}`
  for (const part of others) {
    if (line.length + 1 + part.length <= columns) {
      line += ` ${part}`
    } else {
      wrapped.push(line)
      line = ' '.repeat(prefix.length) + part
    }
  }
  return [...wrapped, line]
}

function unbreakableParts(text: string): string[] {
  const parts: string[] = []
  for (const [part] of text.matchAll(word)) {
    if (parts.length > 0 && markupAtStart.test(part)) parts.push(`${parts.pop()} ${part}`)
    else parts.push(part)
  }
  return parts
}

if (import.meta.main)
  for (const path of process.argv.slice(2)) await writeFile(path, wrapProse(await readFile(path, 'utf8')))
