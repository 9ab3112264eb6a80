"""page_shows.py WEBDRIVER_URL PAGE_URL [SELECTOR PATTERN]...: the browser half of lib/page.sh."""
import sys

from status_page import Browser


def main(driver, page, *expected):
    browser = Browser(driver)
    try:
        browser.call("/url", {"url": page})
        for selector, pattern in zip(expected[::2], expected[1::2]):
            browser.wait_for(selector, pattern)
    finally:
        browser.call("", method="DELETE")


if __name__ == "__main__":
    main(*sys.argv[1:])
