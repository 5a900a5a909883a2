"""Location-aware publish-subscribe (cugola-murphy-picco-mobile-environment, section 7.3).

Positions and areas travel as reserved attributes, and the subscriber's own node checks them. Deliveries are therefore
correct with any routing. The location tables of routing/location.py only save messages.

geometry     positions, rectangles and circles
attributes   their form in events and filters
locator      a node's own position
"""
