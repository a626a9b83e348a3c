// The HTTP request for an alert, in the format of the service that receives it. Names that users chose are escaped for
// chat services, so that they cause no @-mentions and are not read as markup. Pure.
import type { AlertFormat } from '../../home/config-alerts.ts'
import type { Alert } from '../../node/observer.ts'

export interface Request {
  method: 'GET' | 'POST'
  headers: Record<string, string>
  body?: string
}

/** ntfy turns a longer message into an attachment. */
const ntfyBytesMax = 4_000
const titleBytesMax = 250
/** Discord refuses more than 2,000 characters. */
const chatBytesMax = 1_990

/** What `alerts.format auto` chooses. */
export function formatOfUrl(url: string): AlertFormat {
  const { hostname, pathname, searchParams } = new URL(url)

  if (hostname.includes('ntfy')) return 'ntfy'
  // Only Slack's incoming webhooks need its format. Its workflows, which use other paths, accept any JSON.
  if (/^hooks\.slack(-gov)?\.com$/.test(hostname) && pathname.startsWith('/services/')) return 'slack'
  if (/(^|\.)discord(app)?\.com$/.test(hostname)) return 'discord'
  // Mattermost is self-hosted, so it is recognized by its path: `/hooks/` and an ID of 26 characters.
  if (/\/hooks\/[a-z\d]{26}$/.test(pathname)) return 'mattermost'
  if (pathname.endsWith('/message') && searchParams.has('token')) return 'gotify'
  return 'json'
}

const documents: Record<Exclude<AlertFormat, 'ntfy'>, (alert: Alert) => object> = {
  json: (alert) => alert,
  slack: ({ message }) => ({ text: escapeMarkup(cut(message, chatBytesMax)), mrkdwn: false, unfurl_links: false }),
  // Mattermost expands Slack's <!channel> and <@user> even inside a code span, so break them with a zero-width space.
  mattermost: ({ message }) => ({ text: codeSpan(message.replace(/[<@]/g, '$&\u200b')) }),
  discord: ({ message }) => ({ content: codeSpan(message), allowed_mentions: { parse: [] } }),
  gotify: ({ event, title, message }) => ({ title, message, priority: event === 'begin' ? 8 : 4 }),
}

export function requestOf(alert: Alert, format: AlertFormat): Request {
  if (format !== 'ntfy') {
    const body = JSON.stringify(documents[format](alert))
    return { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  }

  const title = cut(alert.title, titleBytesMax)
  const isPrintableAscii = /^[ -~]*$/.test(title)
  // `=?` would be mistaken for the start of an encoded title.
  const isPlain = isPrintableAscii && !title.includes('=?')
  const headers = {
    'content-type': 'text/plain; charset=utf-8',
    // Encode a title that is not plain ASCII as in RFC 2047. ntfy decodes it.
    title: isPlain ? title : `=?UTF-8?B?${Buffer.from(title).toString('base64')}?=`,
    priority: alert.event === 'begin' ? 'high' : 'default',
    tags: alert.event === 'begin' ? 'warning' : 'heavy_check_mark',
  }
  return { method: 'POST', headers, body: cut(alert.message, ntfyBytesMax) }
}

export function escapeMarkup(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

/** Wraps text in a Markdown code span, so that none of it is interpreted. */
function codeSpan(text: string): string {
  const oneLine = text.replaceAll('`', "'").replace(/\p{Cc}/gu, ' ')
  return `\`${cut(oneLine, chatBytesMax)}\``
}

/** Shortens text to `bytesMax` bytes of UTF-8, without splitting a character. */
function cut(text: string, bytesMax: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytesMax))
  return text.slice(0, read)
}
