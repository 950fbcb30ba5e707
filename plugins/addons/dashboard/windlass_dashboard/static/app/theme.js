// The color theme: the system's, unless the user has chosen one.

const KEY = "windlass.theme";
export const THEMES = ["system", "light", "dark"];

export const currentTheme = () => localStorage.getItem(KEY) ?? "system";

export function applyTheme(theme = currentTheme()) {
  localStorage.setItem(KEY, theme);
  document.documentElement.dataset.theme = theme;
}
