import { inBrowser } from 'vitepress'
import theme from 'vitepress/theme'
import './manual.css'

/** VitePress scrolls to an anchor but leaves the focus at the top of the page, so the next Tab would scroll back there. */
function focusAnchor() {
  const target = document.getElementById(location.hash.slice(1))
  if (!target?.closest('.vp-doc')) return
  target.tabIndex = -1
  target.focus({ preventScroll: true })
}

export default {
  extends: theme,
  enhanceApp({ router }) {
    if (!inBrowser) return
    // Waits until the page is rendered, and the search dialog has restored the earlier focus.
    const onNavigation = () => requestAnimationFrame(() => setTimeout(focusAnchor))
    router.onAfterRouteChange = onNavigation
    addEventListener('hashchange', onNavigation)
  },
}
