// The caller's token. It stays in the tab's session storage, and a new tab gets it from those that are open.

const TOKEN = "ftqueue-token";
/** A new tab waits this long for the others, so that it does not ask the user first. A later response still counts. */
const PATIENCE_MS = 100;

// Behind a proxy, one origin can have the consoles of several clusters. Their paths differ.
const tabs = new BroadcastChannel(`${TOKEN} ${new URL(".", location.href).pathname}`);

/** Null if this tab has never had one. It is empty after a sign-out. */
function stored() {
  try {
    return sessionStorage.getItem(TOKEN);
  } catch {
    // The browser blocks storage. A cluster without callers needs none.
    return "";
  }
}

/** The token of this tab. It is no cookie, so the browser never sends it for another site. */
export function token() {
  return stored() ?? "";
}

/** @param {string} text empty to sign out, in each tab that has the same token */
export function setToken(text) {
  if (!text) tabs.postMessage({ forget: token() });
  sessionStorage.setItem(TOKEN, text);
}

/**
 * Asks the other tabs for a token, and from now on responds to them.
 * @param {() => boolean} works whether the cluster has accepted this tab's token
 * @param {() => void} changed is called if another tab changes the token, once the promise has resolved
 * @returns {Promise<void>}
 */
export function shareToken(works, changed) {
  return new Promise((resolve) => {
    let tell = () => {
      tell = changed;
      resolve();
    };
    const first = tell;
    tabs.onmessage = ({ data: { wanted, offer, forget } }) => {
      if (wanted && token() && works()) tabs.postMessage({ offer: token() });
      if ((offer && stored() === null) || (forget && forget === token())) {
        sessionStorage.setItem(TOKEN, offer ?? "");
        tell();
      }
    };
    if (stored() !== null) return first();
    tabs.postMessage({ wanted: true });
    setTimeout(first, PATIENCE_MS);
  });
}
