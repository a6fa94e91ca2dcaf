"""A small shop. The variable SHOP_RELEASE chooses between its releases 1 and 2."""
