// The settings that say where browsers reach the page and links. They are part of `configKeys` in config.ts.
import { flag, invalid, listener, webUrls } from './config-parsers.ts'
import { NodeError } from './errors.ts'

export interface WebConfig {
  /** Origins under which a reverse proxy serves the page. */
  readonly 'page.origins': readonly string[]
  /** The base URL of links. If empty, the gateway's address is used. */
  readonly 'links.url': string
  /** The HOST:PORT at which links are served to the local network; empty if they are not. */
  readonly 'links.home': string
  /** Whether this hub passes browsers' requests to the owners of web links. */
  readonly 'hub.links': boolean
}

function origins(value: unknown): string[] {
  const expected =
    'a list of origins such as https://potluck.example or http://nas.lan:8080, without a path or wildcard'
  const urls = webUrls(expected)(value === 'off' ? '' : value)
  if (urls.some((url) => url !== new URL(url).origin || url.includes('*'))) throw invalid(expected)
  return urls
}

export const webKeys = {
  'page.origins': {
    atOnce: true,
    fallback: [],
    explain: 'origins at which a reverse proxy serves the web page, such as https://potluck.example',
    parse: origins,
  },
  'links.url': {
    atOnce: true,
    fallback: '',
    explain:
      'base URL of links when the gateway, or a hub with hub.links, is behind a reverse proxy, such as https://files.example; empty: the address of the gateway',
    parse: (value: unknown) => {
      const [url = ''] = value === '' ? [] : webUrls('a URL such as https://files.example')(value)
      return url
    },
  },
  'links.home': {
    atOnce: true,
    fallback: '',
    explain: 'HOST:PORT at which links are served to the local network, such as 0.0.0.0:8103; empty: off',
    parse: listener(8103),
  },
  'hub.links': {
    atOnce: true,
    fallback: false,
    explain:
      "on a hub: serve other machines' web links on the port of the routing API; the hub sees their content and passwords",
    parse: flag,
  },
} as const

/**
 * Throws CONFIG_INVALID if links share the page's origin: links are public, and that origin stores the user's session.
 */
export function requireSeparateOrigins(config: WebConfig): void {
  const links = config['links.url'] && new URL(config['links.url']).origin
  if (!config['page.origins'].includes(links)) return
  throw new NodeError(
    'CONFIG_INVALID',
    `config: links.url and page.origins cannot share ${links}; give links another host name or port`,
  )
}
