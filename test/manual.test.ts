// The shape of the manual: its links and anchors lead somewhere, it stays short, and users' pages do not speak of the source.
import assert from 'node:assert/strict'
import { posix } from 'node:path'
import { test } from 'node:test'
import { wrapProse } from '../tools/wrap-prose.ts'
import { readTracked, trackedPaths } from './tidy/source.ts'

const paths = await trackedPaths()
const pages = new Map()
for (const path of paths) if (path.endsWith('.md')) pages.set(path, await readTracked(path))
const pagesIn = (pattern) => [...pages].filter(([path]) => pattern.test(path))
const withoutBlocks = (text) => text.replace(/^ *```[\s\S]*?^ *```/gm, '')

/** As GitHub makes them. */
function anchorsOf(text) {
  const anchors = new Set()
  for (const [, heading] of withoutBlocks(text).matchAll(/^#+ (.*)/gm)) {
    const slug = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-')
    let anchor = slug
    for (let number = 1; anchors.has(anchor); number++) anchor = `${slug}-${number}`
    anchors.add(anchor)
  }
  return anchors
}

/** Those within the repository. */
function linksOf([from, text]) {
  const found = withoutBlocks(text)
    .replace(/`[^`\n]*`/g, '')
    .matchAll(/(?:\]\(|(?:src|href)=")(?!\w+:)([^)"#]*)(?:#([^)"]*))?/g)
  return Array.from(found, ([, file, anchor]) => ({ from, to: file ? posix.join(from, '..', file) : from, anchor }))
}

const isBroken = ({ to, anchor }) =>
  anchor ? !anchorsOf(pages.get(to) ?? '').has(anchor) : !paths.some((path) => path === to || path.startsWith(`${to}/`))

test('every link and anchor leads somewhere', () => {
  const broken = [...pages].flatMap(linksOf).filter(isBroken)
  assert.deepEqual(
    broken.map(({ from, to, anchor = '' }) => `${from}: ${to}#${anchor}`),
    [],
  )
  assert.equal(
    linksOf(['README.md', '[a](gone.md) [b](#gone) <img src="gone.png"> [c](#license)']).filter(isBroken).length,
    3,
  )
})

test('the pages that the program names exist', async () => {
  for (const path of paths.filter((path) => /^src\/.*\.[jt]s$/.test(path)))
    for (const [, to, anchor] of (await readTracked(path)).matchAll(/(?<!\/)\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g))
      assert.ok(!isBroken({ to, anchor }), `${path}: ${to}`)
})

test('the table of contents lists every page', () => {
  const listed = new Set(linksOf(pagesIn(/^docs\/README/)[0]).map(({ to }) => to))
  assert.deepEqual(
    pagesIn(/^docs\/(?!README)/).flatMap(([path]) => (listed.has(path) ? [] : path)),
    [],
  )
})

test('the README, guides and concepts stay short', () => {
  const readmeWords = pages.get('README.md').trim().split(/\s+/).length
  assert.ok(readmeWords <= 1300, `the README has ${readmeWords} words`)
  assert.ok(pagesIn(/^docs\/(tutorial|guides|concepts)/).flatMap(([, text]) => text.split(/\s+/)).length < 12_000)
})

test('prose is wrapped at 120 columns', () => {
  const unwrapped = [...pages].flatMap(([path, text]) => (wrapProse(text) === text ? [] : path))
  assert.deepEqual(unwrapped, [], `run 'node tools/wrap-prose.ts ${unwrapped.join(' ')}'`)

  const words = 'word '.repeat(23).trim()
  const untouched = ['```', `${words} ${words}`, '```', `| ${words} | ${words} |`].join('\n')
  assert.equal(
    wrapProse(`- ${words} [a link](to) - end\n${untouched}`),
    `- ${words}\n  [a link](to) - end\n${untouched}`,
  )
})

test('the pages for users have at most 63,000 words', () => {
  const words = pagesIn(/^docs\/(?!internals\/|glossary\.md)/).flatMap(([, text]) => text.trim().split(/\s+/))
  assert.ok(words.length <= 63_000, `the pages for users have ${words.length} words`)
})

test("users' pages name no commits and no source files", () => {
  const unwanted = /\b(?=[a-f]*\d)(?=\d*[a-f])[0-9a-f]{7}\b|(?<![\w/])(src|test|tools)\/[\w/.-]+/g
  const users = pagesIn(/^(README|CHANGELOG|docs\/(?!internals))/)
  assert.deepEqual(
    users.flatMap(([path, text]) => (text.match(unwanted) ?? []).map((one) => `${path}: ${one}`)),
    [],
  )
})

test('each release opens with at most eight highlights', () => {
  for (const release of pages.get('CHANGELOG.md').split(/^## /m).slice(1)) {
    const first = release.split(/^### /m)[1]
    assert.match(first, /^Highlights/)
    assert.ok(first.match(/^- /gm).length <= 8)
  }
})
